"""Client for ConfigService, which every service provides."""

from typing import TYPE_CHECKING

from forebay.client.channels import service_errors
from forebay.client.service_client import ServiceClient
from forebay.pb.config.v1 import config_pb2 as pb
from forebay.pb.config.v1.config_pb2_grpc import ConfigServiceStub

if TYPE_CHECKING:  # In public signatures it is quoted, because `inspect.signature` evaluates them.
    from forebay.runtime.config.document import ConfigDocument

TIMEOUT = 60.0
"""Call timeout in seconds."""


class ConfigClient(ServiceClient):
    """Applies configuration to a running service. All methods raise `ServiceError`."""

    async def status(self) -> pb.GetStatusResponse:
        """Return the applied configuration revision and the service's health.

        Raises:
            ServiceError: the call failed.
        """
        with service_errors(self._channel):
            return await self._stub().GetStatus(pb.GetStatusRequest(), timeout=TIMEOUT)

    async def apply(self, document: "ConfigDocument", *, merge: bool = False) -> pb.ApplyResponse:  # noqa: UP037
        """Apply a configuration document.

        Args:
            document: the manifests and their revision.
            merge: keep the resources that the document omits.

        Returns:
            The result for each resource. `ignored` is set if the revision is not newer than the applied one.

        Raises:
            ServiceError: the call failed, or the document was refused.
        """
        request = pb.ApplyRequest(revision=document.revision, document=_encode(document), merge=merge)
        with service_errors(self._channel):
            return await self._stub().Apply(request, timeout=TIMEOUT)

    async def plan(self, document: "ConfigDocument", *, merge: bool = False) -> pb.PlanResponse:  # noqa: UP037
        """Return the changes that `apply` would make, without making them.

        Args:
            document: the manifests.
            merge: keep the resources that the document omits.

        Raises:
            ServiceError: the call failed, or the document was refused.
        """
        with service_errors(self._channel):
            return await self._stub().Plan(pb.PlanRequest(document=_encode(document), merge=merge), timeout=TIMEOUT)

    def _stub(self) -> ConfigServiceStub:
        return ConfigServiceStub(self._channel.get())


def _encode(document: ConfigDocument) -> bytes:
    # Imported here, because documents need the resource models, which forebay-client does not include.
    from forebay.runtime.config.document import encode

    return encode(document)
