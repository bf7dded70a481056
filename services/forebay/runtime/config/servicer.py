"""The gRPC handlers of `forebay.config.v1.ConfigService`, which reconfigures a running service."""

import asyncio

from grpc.aio import ServicerContext

from forebay.api.spill_usage import SpillUsage
from forebay.pb.config.v1 import config_pb2 as pb
from forebay.pb.config.v1.config_pb2_grpc import ConfigServiceServicer
from forebay.runtime.config.applier import Configuration
from forebay.runtime.config.document import decode, invalid_document
from forebay.runtime.config.parts import ReceivedParts
from forebay.runtime.config.revisions import ResourceResult
from forebay.runtime.release import VERSION
from forebay.runtime.state import ServiceState

type ApplyContext = ServicerContext[pb.ApplyRequest, pb.ApplyResponse]
type PlanContext = ServicerContext[pb.PlanRequest, pb.PlanResponse]
type StatusContext = ServicerContext[pb.GetStatusRequest, pb.GetStatusResponse]


class ConfigServicer(ConfigServiceServicer):
    """Implements Apply, Plan and GetStatus for one service."""

    def __init__(self, configuration: Configuration, state: ServiceState) -> None:
        self._configuration = configuration
        self._state = state
        self._parts = ReceivedParts()

    async def Apply(self, request: pb.ApplyRequest, context: ApplyContext) -> pb.ApplyResponse:
        """Apply a document if it is newer, and return the applied revision and its results."""
        if request.parts and request.document:
            raise invalid_document("parts", "cannot be combined with document")
        if request.parts:
            sent = [(part.name, part.content) for part in request.parts]
            document = await asyncio.to_thread(self._parts.complete, request.revision, sent)
        else:
            document = await asyncio.to_thread(decode, request.revision, request.document)
        done = await self._configuration.apply(document, merge=request.merge)
        revisions = self._configuration.revisions
        results = () if request.brief else map(result_message, revisions.results)
        return pb.ApplyResponse(revision=revisions.current, ignored=not done, results=results)

    async def Plan(self, request: pb.PlanRequest, context: PlanContext) -> pb.PlanResponse:
        """Return what Apply would do."""
        revisions = self._configuration.revisions
        document = await asyncio.to_thread(decode, revisions.current + 1, request.document)
        plan = await self._configuration.plan(document, merge=request.merge)
        changes = [
            pb.Change(
                kind=kind,
                namespace=namespace,
                name=name,
                action=f"ACTION_{action.name}",
                messages=messages,
                ends_clients=plan.ended_clients.get((kind, namespace, name), ""),
            )
            for (kind, namespace, name), (action, messages) in plan.changes.items()
        ]
        return pb.PlanResponse(revision=revisions.current, results=map(result_message, plan.results), changes=changes)

    async def GetStatus(self, request: pb.GetStatusRequest, context: StatusContext) -> pb.GetStatusResponse:
        """Return the applied revision, readiness and degradations."""
        revisions = self._configuration.revisions
        response = pb.GetStatusResponse(
            revision=revisions.current,
            service=self._state.name,
            version=VERSION,
            ready=self._state.ready,
            parts=list(self._parts.by_name),
        )
        if not request.brief:
            changes = revisions.changes_since(request.results_since)
            results, outdated = changes or (revisions.results, ())
            response.results_token = revisions.token
            response.results_are_changes = changes is not None
            response.resources.extend(map(result_message, results))
            response.outdated_resources.extend(map(result_message, outdated))
            response.degradations.extend(pb.Degradation(**problem._asdict()) for problem in self._state.degradations())
            response.warnings.extend(pb.Degradation(**warning._asdict()) for warning in self._state.warnings())
            response.spill_backlogs.extend(
                pb.SpillBacklog(**backlog._asdict()) for backlog in self._state.spill_backlogs()
            )
            response.packable_bytes = self._state.packable_bytes()
            if usage := self._state.spill_usage():
                response.spill_usage.CopyFrom(pb.SpillUsage(**usage._asdict()))
        return response


def reported_spill_usage(status: pb.GetStatusResponse) -> SpillUsage | None:
    """Return the Redis memory usage from a service's status response.

    Returns None if the response has none, as when the service has no Spill.
    """
    if not status.HasField("spill_usage"):
        return None
    return SpillUsage(*(getattr(status.spill_usage, name) for name in SpillUsage._fields))


def result_message(result: ResourceResult) -> pb.ResourceResult:
    """Convert the result of applying one resource to its protobuf message."""
    return pb.ResourceResult(
        kind=result.kind,
        namespace=result.namespace,
        name=result.name,
        uid=result.uid,
        generation=result.generation,
        applied=result.applied,
        violations=[pb.FieldViolation(field=error.field, description=error.description) for error in result.violations],
        warnings=result.warnings,
    )
