"""Role credentials and misbehaving servers. The token service and the S3 servers here are fakes on loopback."""

from datetime import timedelta

import pytest

from forebay.backup.errors import LocationError
from forebay.backup.repository import BackupRepository
from forebay.backup.retention import StoredBackup
from forebay.common.object_storage.errors import StorageError, converted
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import arrow_files, delta_location
from support.peers.fake_aws import KEYS, LOCATION, FakeCloud
from support.peers.s3_proxy import Response, error, serving

pytestmark = pytest.mark.slow


@pytest.fixture
def cloud():
    return FakeCloud()


@pytest.fixture
def environment(cloud, tmp_path, monkeypatch):
    """The variables of both kinds of role, without the one that chooses between them."""
    (tmp_path / "token").write_text("identity-1")
    with serving(cloud) as url:
        addresses = "ENDPOINT_URL", "ENDPOINT_URL_S3", "ENDPOINT_URL_STS", "CONTAINER_CREDENTIALS_FULL_URI"
        variables = {f"AWS_{name}": url for name in (*addresses, "EC2_METADATA_SERVICE_ENDPOINT", "METADATA_ENDPOINT")}
        variables["AWS_ROLE_ARN"] = "arn:aws:iam::123456789012:role/lake"
        for name in ("AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"):
            variables[name] = str(tmp_path / "token")
        for name, value in variables.items():
            monkeypatch.setenv(name, value)
        yield variables


@pytest.mark.parametrize("source", ["web-identity", "container"])
def test_role_credentials_are_renewed_only_when_they_near_their_end(cloud, environment, tmp_path, source):
    repository = BackupRepository(LOCATION, environment | {"FOREBAY_S3_CREDENTIALS": source})
    repository.backups()
    renewal = len(cloud.asked) + 1
    cloud.used.clear()
    cloud.lifetime = timedelta(hours=1)
    (tmp_path / "token").write_text("identity-2")
    for _ in range(2):
        repository.backups()
    assert set(cloud.used) == {(f"key{renewal}", f"token{renewal}")}
    assert "identity-2" in cloud.asked[-1]


def test_tasks_and_delta_commits_get_the_current_keys_of_the_role(cloud, environment, monkeypatch):
    monkeypatch.setenv("FOREBAY_S3_CREDENTIALS", "container")
    assert arrow_files(Location.parse(LOCATION)).access.access_key == f"key{len(cloud.asked)}"
    assert delta_location(Location.parse(LOCATION))[1]["AWS_SESSION_TOKEN"] == f"token{len(cloud.asked)}"


def test_no_role_is_used_unless_it_is_chosen(cloud, environment):
    with pytest.raises(LocationError, match="set AWS_ACCESS_KEY_ID"):
        BackupRepository(LOCATION, environment)
    with pytest.raises(LocationError, match="use web-identity or container"):
        BackupRepository(LOCATION, environment | {"FOREBAY_S3_CREDENTIALS": "auto"})
    BackupRepository(LOCATION, environment | KEYS).backups()
    assert (cloud.asked, set(cloud.used)) == ([], {("fixed", None)})


def test_error_explains_how_to_use_eks_pod_identity(cloud, environment):
    del environment["AWS_ROLE_ARN"], environment["AWS_WEB_IDENTITY_TOKEN_FILE"]
    for choice in ({}, {"FOREBAY_S3_CREDENTIALS": "web-identity"}):
        with pytest.raises(LocationError, match="EKS Pod Identity, set FOREBAY_S3_CREDENTIALS=container"):
            BackupRepository(LOCATION, environment | choice)
    BackupRepository(LOCATION, environment | {"FOREBAY_S3_CREDENTIALS": "container"}).backups()
    assert cloud.asked


def test_a_refused_role_is_reported_without_its_token(cloud, environment):
    cloud.refuses = True
    with pytest.raises(StorageError, match=r"check AWS_ROLE_ARN.*\(AccessDenied\)$"):
        BackupRepository(LOCATION, environment | {"FOREBAY_S3_CREDENTIALS": "web-identity"})


def test_a_web_page_is_taken_neither_for_an_empty_location_nor_for_a_range():
    with serving(lambda request: Response(200, {}, b"<html></html>")) as url:
        repository = BackupRepository(LOCATION, KEYS | {"AWS_ENDPOINT_URL": url})
        with pytest.raises(StorageError, match="not object storage"):
            repository.backups()
        with repository.open(StoredBackup("name", 9, True)) as file, pytest.raises(StorageError, match="Range header"):
            file.read()


@pytest.mark.parametrize(
    ("status", "code", "remedy"),
    [
        (403, "InvalidObjectState", "archive tier, so restore it"),
        (400, "KMS.DisabledException", "KMS key exists and is enabled"),
        (400, "ExpiredToken", "renew AWS_SESSION_TOKEN"),
        (403, "AccessDenied", "check AWS_ACCESS_KEY_ID"),
        (400, "RequestTimeout", "check the network"),
        (404, "NoSuchUpload", "unfinished upload was removed"),
        (409, "ObjectLocked", "keepFor"),
        (500, "InternalError", "try again later"),
        (400, "SomethingNew", "look up this code"),
        (400, "", "check AWS_ENDPOINT_URL"),
    ],
)
def test_error_of_the_storage_gets_its_own_remedy_and_keeps_its_code(status, code, remedy, monkeypatch):
    monkeypatch.setattr("forebay.backup.repository.RETRIES", 0)
    with serving(lambda request: error(status, code)) as url:
        repository = BackupRepository(LOCATION, KEYS | {"AWS_ENDPOINT_URL": url})
        with repository.open(StoredBackup("name", 9, True)) as file, pytest.raises(StorageError) as raised:
            file.read()
    assert remedy in str(raised.value)
    assert str(raised.value).endswith(f"(HTTP {status} {code}".strip() + ")")


@pytest.mark.parametrize(
    ("uri", "status", "code", "remedy"),
    [
        ("gs://backups/a", 403, "RetentionPolicyNotMet", "keepFor"),
        ("gs://backups/a", 403, "AccessDenied", "roles/storage.objectUser"),
        ("abfss://backups@account.dfs.core.windows.net/a", 409, "BlobArchived", "archive tier"),
        ("abfss://backups@account.dfs.core.windows.net/a", 403, "AuthorizationFailure", "Blob Data Contributor"),
    ],
)
def test_refusal_of_another_cloud_blames_the_credentials_only_without_a_known_cause(uri, status, code, remedy):
    with pytest.raises(StorageError, match=remedy), converted(f"delete {uri}"):
        raise OSError(f"Server returned non-2xx status code: {status}: <Error><Code>{code}</Code></Error>")
