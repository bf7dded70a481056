"""Reports CRDs that are older than the operator."""

import asyncio
from collections import deque

import structlog

import forebay
from forebay.api.crd_release import is_older
from forebay.api.kinds import GROUP, RESOURCE_KINDS, VERSION
from forebay_operator.errors import KubeError
from forebay_operator.kube import KubeClient

CRD_CHECK_SECONDS = 30.0
SCHEMAS = f"apis/{GROUP}/{VERSION}"

log = structlog.stdlib.get_logger(__name__)


class CrdCheck:
    """Finds the installed CRDs that are older than the operator.

    With an old CRD, the API server drops the newer fields of a resource before the operator sees them.
    """

    def __init__(self, kube: KubeClient) -> None:
        self.outdated: list[str] = []
        """The names of the CRDs that are older than the operator."""
        self._kube = kube
        self._read_urls: deque[str] = deque(maxlen=2)
        """The OpenAPI URLs that the API server advertised at the last two reads of the CRD schemas.

        The URL contains a hash of the schemas, and they are read again when it changes. The hash and the schemas do not
        change at exactly the same moment, so the schemas are read twice for each URL.
        """

    async def run(self) -> None:
        """Check for outdated CRDs at intervals, until cancelled."""
        while True:
            try:
                await self.check()
            except KubeError as error:
                log.debug("cannot read the schemas of the CRDs", problem=str(error))
            await asyncio.sleep(CRD_CHECK_SECONDS)

    async def check(self) -> None:
        """Read the schemas if they have changed, and log the outdated ones. Raises `KubeError`."""
        index = await self._kube.call("GET", "/openapi/v3")
        url = index["paths"].get(SCHEMAS, {}).get("serverRelativeURL", "")
        if not url or self._read_urls.count(url) == self._read_urls.maxlen:
            return
        schemas = (await self._kube.call("GET", f"/openapi/v3/{SCHEMAS}"))["components"]["schemas"]
        prefix = ".".join([*reversed(GROUP.split(".")), VERSION])
        served = {kind.qualified_plural: schemas.get(f"{prefix}.{name}") for name, kind in RESOURCE_KINDS.items()}
        descriptions = {name: schema.get("description", "") for name, schema in served.items() if schema}
        reported = self.outdated
        self.outdated = [name for name, text in descriptions.items() if is_older(text, forebay.__version__)]
        self._read_urls.append(url)
        if self.outdated and self.outdated != reported:
            log.warning(
                "CRDs are older than the operator, so Kubernetes drops the newer fields of their resources",
                crds=self.outdated,
                remedy="Repeat `helm upgrade`, adding `--server-side=true --force-conflicts` for Helm 4. "
                "If you manage the CRDs yourself, run "
                "`kubectl apply --server-side --force-conflicts -f charts/forebay/files/crds`.",
            )
