"""The routes that read policies and operator policies."""

from functools import partial

from pydantic.alias_generators import to_snake

from forebay.runtime.errors import NotFoundError
from forebay.store.management.routes import Json, Request, Route


async def list_policies(request: Request, *, operator: bool) -> list[Json]:
    """Describe the policies of one kind in the virtual hosts that a request covers."""
    return [
        {
            "vhost": each.spec.virtual_host,
            "name": each.name,
            # RabbitMQ has no exclusions, but its patterns can look ahead.
            "pattern": f"^(?!.*(?:{each.spec.exclude})).*(?:{each.spec.pattern})"
            if each.spec.exclude
            else each.spec.pattern,
            "apply-to": to_snake(each.spec.apply_to.value),
            "definition": each.definition,
            "priority": each.spec.priority,
        }
        for each in request.session.broker.policies.policies
        if each.spec.operator == operator and request.covers(each.spec.virtual_host)
        if request.session.principal.may_list(each.spec.virtual_host)
    ]


async def _policy(request: Request, *, operator: bool) -> Json:
    for each in await list_policies(request, operator=operator):
        if each["name"] == request.path["name"]:
            return each
    raise NotFoundError(f"the policy {request.path['name']!r} does not exist")


ROUTES = tuple(
    Route("GET", path + rest, partial(answer, operator=operator))
    for path, operator in (("policies", False), ("operator-policies", True))
    for rest, answer in (("", list_policies), ("/{host}", list_policies), ("/{host}/{name}", _policy))
)
