"""A fake of AWS's token service and of S3, which records the credentials of each request."""

import json
import re
from datetime import UTC, datetime, timedelta

from support.peers.s3_proxy import Response

KEYS = {"AWS_ACCESS_KEY_ID": "fixed", "AWS_SECRET_ACCESS_KEY": "b"}
LOCATION = "s3://backups/main"
LISTING = b"<ListBucketResult></ListBucketResult>"


class FakeCloud:
    """Issues numbered keys, and records the key and token of each request to S3."""

    def __init__(self):
        self.lifetime = timedelta(minutes=5)
        self.refuses = False
        self.asked = []
        self.used = []

    def __call__(self, request):
        if request.path.startswith("/backups"):
            key = re.search(r"Credential=(\w+)", request.headers["authorization"])[1]
            self.used.append((key, request.headers.get("x-amz-security-token")))
            return Response(200, {}, LISTING) if request.method == "GET" else Response(404, {})
        if self.refuses:
            return Response(403, {}, b"<R><Error><Code>AccessDenied</Code><Message>identity-1</Message></Error></R>")
        self.asked.append(request.headers.get("authorization") or request.body.decode())
        number = len(self.asked)
        keys = {"AccessKeyId": f"key{number}", "SecretAccessKey": "secret"}
        keys["Expiration"] = (datetime.now(UTC) + self.lifetime).isoformat()
        if request.method == "GET":
            return Response(200, {}, json.dumps({**keys, "Token": f"token{number}"}).encode())
        text = "".join(
            f"<{name}>{value}</{name}>" for name, value in {**keys, "SessionToken": f"token{number}"}.items()
        )
        for element in ("Credentials", "AssumeRoleWithWebIdentityResult", "Response"):
            text = f"<{element}>{text}</{element}>"
        return Response(200, {}, text.encode())
