"""Leader election: only the operator that holds the Lease reconciles."""

import os
import socket
import uuid
from collections.abc import Mapping
from random import Random
from typing import Any

from forebay.common.clock import Clock
from forebay.common.errors import LeaseError
from forebay.runtime import KubeLease, Lease
from forebay.runtime.leases.kube_api import ApiResponse
from forebay_operator.errors import KubeError
from forebay_operator.kube import KubeClient

LEASE = "forebay-operator"


class LeaseApi:
    """Adapts `KubeClient` to the request interface of `KubeLease`."""

    def __init__(self, kube: KubeClient) -> None:
        self._kube = kube

    async def request(self, method: str, path: str, body: Mapping[str, Any] | None = None) -> ApiResponse:
        """Send one request and return the response, whatever its status. Raises `LeaseError` if there is none."""
        try:
            return ApiResponse(201 if method == "POST" else 200, await self._kube.call(method, path, dict(body or {})))
        except KubeError as error:
            if not error.status:
                raise LeaseError(str(error)) from error
            return ApiResponse(error.status, {"message": str(error)})


def leadership(kube: KubeClient, namespace: str, clock: Clock) -> Lease:
    """Return the operators' leader Lease, with a holder identity that is unique to this process."""
    holder = f"{os.environ.get('POD_NAME') or socket.gethostname()}-{uuid.uuid4().hex[:8]}"
    record = KubeLease(LeaseApi(kube), namespace, LEASE, clock)
    return Lease(record, holder, clock, Random())  # noqa: S311 retry jitter
