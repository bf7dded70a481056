"""Paths and URIs, and the S3 settings that come from the environment."""

from pathlib import Path

import pytest

from forebay_spark.errors import OptionError
from forebay_spark.runtime.locations import Location
from forebay_spark.runtime.s3 import PROVIDER, access_from_settings, s3_settings


@pytest.mark.parametrize(
    ("text", "uri"),
    [
        ("/data/a b", "file:///data/a b"),
        ("file:/data/", "file:///data"),
        ("FILE://localhost/data", "file:///data"),
        ("lake", f"file://{Path.cwd()}/lake"),
        ("../lake", f"file://{Path.cwd().parent}/lake"),
        ("S3A://lake//feed/", "s3a://lake/feed"),
        ("s3a://lake", "s3a://lake/"),
        ("s3://lake/feed", "s3a://lake/feed"),
        ("hdfs://namenode:8020/lake/", "hdfs://namenode:8020/lake"),
        ("hdfs:/lake", "hdfs:///lake"),
        ("abfss://lake@account.example/feed", "abfss://lake@account.example/feed"),
    ],
)
def test_a_location_becomes_an_absolute_uri(text, uri):
    assert Location.parse(text).uri == uri


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("", "is empty"),
        ("https://lake/feed", "https:// URIs are not supported, because their directories cannot be listed"),
        ("abfss://key:hunter2@account.example/feed", "must not contain credentials: set AZURE_STORAGE_ACCOUNT_KEY"),
        ("abfss://lake@shop.dfs.core.windows.net/feed?sp=r&sig=hunter2", "set AZURE_STORAGE_SAS_TOKEN"),
        ("file://data/lake", "three slashes"),
        ("s3a:/lake/feed", "invalid bucket ''"),
        ("s3a://localhost:9000/lake", "belongs in AWS_ENDPOINT_URL"),
        ("s3a://lake/a/../b", "must not contain '..'"),
        ("s3a://key:hunter2@lake/feed", "must not contain credentials"),
        ("s3a://key:hunter2/x@lake/feed", "must not contain credentials"),
    ],
)
def test_an_invalid_location_is_refused_with_the_remedy(text, message):
    with pytest.raises(OptionError, match=message) as raised:
        Location.parse(text)
    assert "hunter2" not in str(raised.value)


def test_s3_credentials_provider_and_region_are_always_set_explicitly():
    assert s3_settings({}) == {
        PROVIDER: "org.apache.hadoop.fs.s3a.SimpleAWSCredentialsProvider",
        "fs.s3a.endpoint.region": "us-east-1",
    }
    assert "Temporary" in s3_settings({"AWS_SESSION_TOKEN": "token"})[PROVIDER]


@pytest.mark.parametrize(
    ("settings", "bucket", "url"),
    [
        ({"endpoint.region": "eu-west-1"}, "lake", "https://lake.s3.eu-west-1.amazonaws.com"),
        ({}, "my.lake", "https://s3.us-east-1.amazonaws.com/my.lake"),
        ({"endpoint": "s3.example"}, "lake", "https://lake.s3.example"),
        ({"endpoint": "http://s3.example:9000/", "path.style.access": "true"}, "lake", "http://s3.example:9000/lake"),
        ({"endpoint": "127.0.0.1:9000", "connection.ssl.enabled": "false"}, "lake", "http://127.0.0.1:9000/lake"),
    ],
)
def test_hadoop_settings_determine_the_url_of_a_bucket(settings, bucket, url):
    access = access_from_settings({f"fs.s3a.{name}": value for name, value in settings.items()})
    assert access.bucket_url(bucket) == url


def test_the_newline_at_the_end_of_a_secret_is_ignored():
    settings = s3_settings({"AWS_ENDPOINT_URL": "http://s3.example:9000\n", "AWS_SECRET_ACCESS_KEY": "key\r\n"})
    assert (settings["fs.s3a.endpoint"], settings["fs.s3a.secret.key"]) == ("http://s3.example:9000", "key")


@pytest.mark.parametrize(
    "endpoint", ["s3.example:9000", "http://", "http://s3.example:x", "http://a:hunter2@s3.example"]
)
def test_invalid_s3_endpoint_is_rejected_without_revealing_credentials(endpoint):
    with pytest.raises(OptionError, match="AWS_ENDPOINT_URL") as raised:
        s3_settings({"AWS_ENDPOINT_URL": endpoint})
    assert "hunter2" not in str(raised.value)
