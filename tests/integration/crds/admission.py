"""Admission checks against an API server, over a single connection."""

import http.client
import json
from collections.abc import Iterator
from contextlib import closing, contextmanager
from typing import Any

from forebay.api.kinds import RESOURCE_KINDS
from support.kube.access import Access
from support.kube.client import APPLY


class Admission:
    """One connection."""

    def __init__(self, connection: http.client.HTTPSConnection, token: str, namespace: str) -> None:
        self._connection = connection
        self._token = token
        self._namespace = namespace

    def refusal(self, manifest: dict[str, Any]) -> str:
        """Return the rejection message, or an empty string if the resource would be accepted."""
        return self._send("POST", f"{self._collection(manifest)}?dryRun=All", manifest, "application/json")

    def dry_run(self, manifest: dict[str, Any], *, server_side: bool = False) -> tuple[dict[str, Any], list[str]]:
        """Return a valid resource as it would be stored, and the sorted messages of admission policies about it."""
        method, path, content_type = "POST", self._collection(manifest), "application/json"
        if server_side:
            method, path, content_type = "PATCH", f"{path}/{manifest['metadata']['name']}", APPLY
        headers = {"Authorization": f"Bearer {self._token}", "Content-Type": content_type}
        self._connection.request(method, f"{path}?dryRun=All&fieldManager=test", json.dumps(manifest), headers)
        response = self._connection.getresponse()
        answer = json.loads(response.read())
        assert response.status == 201, answer
        warnings = response.headers.get_all("Warning", [])
        return answer, sorted(each.partition("': ")[2].removesuffix('"') for each in warnings)

    def apply(self, manifest: dict[str, Any]) -> str:
        """Create or change a resource. Return the rejection message, or an empty string."""
        path = f"{self._collection(manifest)}/{manifest['metadata']['name']}?fieldManager=test"
        return self._send("PATCH", path, manifest, APPLY)

    def _collection(self, manifest: dict[str, Any]) -> str:
        return f"/apis/forebay.dev/v1alpha1/namespaces/{self._namespace}/{RESOURCE_KINDS[manifest['kind']].plural}"

    def _send(self, method: str, path: str, manifest: dict[str, Any], content_type: str) -> str:
        headers = {"Authorization": f"Bearer {self._token}", "Content-Type": content_type}
        self._connection.request(method, f"{path}&fieldValidation=Strict", json.dumps(manifest), headers)
        response = self._connection.getresponse()
        answer = json.loads(response.read())
        if response.status in (200, 201):
            return ""
        assert response.status in (400, 422), answer
        return str(answer["message"])


@contextmanager
def admission(access: Access, namespace: str) -> Iterator[Admission]:
    """Open an admission connection with the given credentials."""
    with closing(access.connect()) as connection:
        yield Admission(connection, access.token, namespace)
