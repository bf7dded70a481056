"""Backups reach an S3 server with a private CA. test_spark_submit.py covers the clients of the Spark jobs."""

import pytest

from forebay.cli.backup.object_storage import open_repository

pytestmark = pytest.mark.slow


def test_backups_trust_the_ca_of_their_secret(s3_server, bucket, tmp_path, monkeypatch):
    monkeypatch.setenv("AWS_ENDPOINT_URL", s3_server.https_endpoint)
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "system.pem"))
    (tmp_path / "ca.crt").write_bytes(s3_server.authority.pem)
    with open_repository(f"{bucket}/main", tmp_path / "ca.crt") as repository:
        assert not repository.backups()
