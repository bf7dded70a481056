"""The variables for Azure and Google Cloud Storage. Nothing here opens a client."""

import json
import re

import pytest

from forebay.common.object_storage.clouds import CloudAccess
from forebay.common.object_storage.errors import delta_problem

AZURE = "abfss://lake@shop.dfs.core.windows.net"
GOOGLE = "gs://lake"
SECRET = "hunter22"
KEY = {"AZURE_STORAGE_ACCOUNT_KEY": SECRET}
CONNECTION = "AZURE_STORAGE_CONNECTION_STRING"
APPLICATION = {"AZURE_CLIENT_ID": "client", "AZURE_TENANT_ID": "tenant"}
INJECTED = APPLICATION | {"AZURE_FEDERATED_TOKEN_FILE": "/token"}
AZURE_IDENTITY = {"FOREBAY_AZURE_CREDENTIALS": "workload-identity"}
GOOGLE_IDENTITY = {"FOREBAY_GCS_CREDENTIALS": "workload-identity"}
GOOGLE_KEY = json.dumps({"private_key": SECRET, "private_key_id": "1", "client_email": "a@b.test"})


@pytest.mark.parametrize(
    ("uri", "variables", "problem", "correction"),
    [
        (AZURE, {}, "set AZURE_STORAGE_ACCOUNT_KEY", KEY),
        (
            AZURE,
            APPLICATION | {"AZURE_STORAGE_ACCOUNT_KEY": "\n"},
            "or AZURE_CLIENT_SECRET",
            {"AZURE_CLIENT_SECRET": "a"},
        ),
        (AZURE, {"AZURE_CLIENT_SECRET": SECRET}, "set AZURE_CLIENT_ID and AZURE_TENANT_ID too", APPLICATION),
        (AZURE, AZURE_IDENTITY, "annotation azure.workload.identity/client-id", INJECTED),
        (AZURE, INJECTED | {"AZURE_CLIENT_ID": ""}, "lacks AZURE_CLIENT_ID:", APPLICATION),
        (AZURE, AZURE_IDENTITY | INJECTED | KEY, "remove one of them", {"AZURE_STORAGE_ACCOUNT_KEY": ""}),
        (AZURE, INJECTED | {"FOREBAY_AZURE_CREDENTIALS": SECRET}, "set it to workload-identity", AZURE_IDENTITY),
        (AZURE, {"AZURE_STORAGE_ACCOUNT_KEY": f"{SECRET}!"}, "is not base64", KEY),
        (
            AZURE,
            {"AZURE_STORAGE_SAS_TOKEN": f"https://a/?sig={SECRET}"},
            "after the",
            {"AZURE_STORAGE_SAS_TOKEN": "sig=a"},
        ),
        (AZURE, {CONNECTION: SECRET}, "has no AccountKey", {CONNECTION: f"AccountKey={SECRET}"}),
        (
            AZURE,
            KEY | {"AZURE_STORAGE_ENDPOINT": f"https://a/?sig={SECRET}"},
            "without cred",
            {"AZURE_STORAGE_ENDPOINT": ""},
        ),
        (
            AZURE,
            {CONNECTION: f"AccountName=other;AccountKey={SECRET}"},
            "another account than shop",
            {CONNECTION: f"AccountName=shop;AccountKey={SECRET}"},
        ),
        (
            AZURE,
            {CONNECTION: f"BlobEndpoint=https://other.blob.core.windows.net;SharedAccessSignature=sig={SECRET}"},
            "another account than shop",
            {CONNECTION: f"BlobEndpoint=https://shop.blob.core.windows.net;SharedAccessSignature=sig={SECRET}"},
        ),
        (GOOGLE, {}, "FOREBAY_GCS_CREDENTIALS=workload-identity", GOOGLE_IDENTITY),
        (
            GOOGLE,
            {"GOOGLE_SERVICE_ACCOUNT_KEY": f'"{SECRET}"'},
            "has no key",
            {"GOOGLE_SERVICE_ACCOUNT_KEY": GOOGLE_KEY},
        ),
        (
            GOOGLE,
            {"GOOGLE_APPLICATION_CREDENTIALS": GOOGLE_KEY},
            "set GOOGLE_SERVICE_ACCOUNT_KEY",
            {"GOOGLE_SERVICE_ACCOUNT_KEY": GOOGLE_KEY},
        ),
    ],
)
def test_unusable_credentials_are_refused_with_a_remedy_that_works(uri, variables, problem, correction):
    with pytest.raises(ValueError, match=re.escape(problem)) as raised:
        CloudAccess.from_environment(uri, variables)
    assert SECRET not in str(raised.value)
    assert SECRET not in repr(CloudAccess.from_environment(uri, variables | correction))


@pytest.mark.parametrize("form", ["{}\r\n", "\ufeff{}", '"{}"', "'{}'\n"])
@pytest.mark.parametrize(
    ("uri", "variables"),
    [
        (AZURE, KEY),
        (AZURE, {"AZURE_STORAGE_SAS_TOKEN": "sp=r&sig=a"}),
        (AZURE, {CONNECTION: f"AccountName=shop;AccountKey={SECRET}"}),
        (AZURE, APPLICATION | {"AZURE_CLIENT_SECRET": SECRET}),
        (GOOGLE, {"GOOGLE_SERVICE_ACCOUNT_KEY": GOOGLE_KEY}),
    ],
)
def test_marks_of_editors_and_quotes_of_env_files_are_ignored(uri, variables, form):
    saved = {name: form.format(value) for name, value in variables.items()}
    assert CloudAccess.from_environment(uri, saved) == CloudAccess.from_environment(uri, variables)


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_key_file_can_be_saved_by_windows(tmp_path, encoding):
    (tmp_path / "key.json").write_text(GOOGLE_KEY, encoding=encoding)
    access = CloudAccess.from_environment(GOOGLE, {"GOOGLE_APPLICATION_CREDENTIALS": str(tmp_path / "key.json")})
    assert access.delta_options["google_service_account_key"] == GOOGLE_KEY


@pytest.mark.parametrize("domain", ["core.windows.net", "core.usgovcloudapi.net", "core.chinacloudapi.cn"])
def test_azure_endpoint_follows_from_the_uri(domain):
    access = CloudAccess.from_environment(f"abfss://lake@shop.dfs.{domain}", KEY)
    assert access.endpoint == f"https://shop.blob.{domain}"
    assert access.delta_options["allow_http"] == "false"


def test_secret_is_preferred_to_an_identity_that_was_not_chosen():
    access = CloudAccess.from_environment(AZURE, INJECTED | {"AZURE_STORAGE_SAS_TOKEN": "sig=a"})
    assert access.delta_options["azure_credential_type"] == "sas_token"


def test_login_of_gcloud_is_accepted_and_an_external_account_is_not(tmp_path):
    file = tmp_path / "credentials.json"
    variables = {"GOOGLE_APPLICATION_CREDENTIALS": str(file)}
    file.write_text('{"type": "external_account"}')
    with pytest.raises(ValueError, match="has no key of a service account"):
        CloudAccess.from_environment(GOOGLE, variables)
    file.write_text('{"type": "authorized_user"}')
    assert CloudAccess.from_environment(GOOGLE, variables).delta_options["google_application_credentials"] == str(file)


@pytest.mark.parametrize("start", ["Error performing POST", "Failed at"])
def test_error_of_deltalake_shows_no_signature(start):
    assert SECRET not in delta_problem(f"{start} https://a/?sig={SECRET}&sp=r in 1s", f"vacuum the table {AZURE}/a")


def test_missing_token_file_gets_a_remedy_from_deltalake_too():
    text = "Generic MicrosoftAzure error ↳ Error reading federated token file"
    assert "or the federated credential" in delta_problem(text, f"read the table {AZURE}/a")
