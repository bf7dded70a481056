"""Detects whether the CRDs of the Prometheus and Spark operators are installed."""

import asyncio
from collections.abc import Sequence

import structlog

from forebay_operator.errors import KubeError
from forebay_operator.kube import Kind
from forebay_operator.kube.kinds import SERVICE_MONITOR, SPARK_APPLICATION
from forebay_operator.reconcile.context import ReconcileContext

log = structlog.stdlib.get_logger(__name__)


class OptionalKinds:
    """The optional kinds that the cluster serves. They can be installed or removed at any time."""

    def __init__(self, context: ReconcileContext) -> None:
        self.watched: Sequence[Kind] = ()
        """The additional kinds to watch: SparkApplication if its CRD is installed, and otherwise none."""
        self.changed = asyncio.Event()
        """An event that is set when the list of optional kinds to watch changes."""
        self._context = context

    async def detect(self) -> None:
        """Refresh the installed kinds. If discovery fails, keep the previous result."""
        try:
            self._context.monitoring = await self._context.kube.serves(SERVICE_MONITOR)
            watched = (SPARK_APPLICATION,) if await self._context.kube.serves(SPARK_APPLICATION) else ()
        except KubeError as error:
            log.warning("API discovery failed", problem=str(error))
            return
        if watched != self.watched:
            self.watched = watched
            self.changed.set()
