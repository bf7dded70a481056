"""The routes that read policies and operator policies."""

from functools import partial

from pydantic.alias_generators import to_snake

from forebay.common.errors import NotFoundError
from forebay.store.management.routes import Json, Request, Route


async def list_policies(request: Request, *, operator: bool) -> list[Json]:
    """Describe, in RabbitMQ's format, the policies of the requested virtual hosts that the user may list.

    If `operator` is true, describe the operator policies instead of the ordinary ones.
    """
    return [
        {
            "vhost": policy.spec.virtual_host,
            "name": policy.name,
            # RabbitMQ has no exclusions, but its patterns can look ahead.
            "pattern": f"^(?!.*(?:{policy.spec.exclude})).*(?:{policy.spec.pattern})"
            if policy.spec.exclude
            else policy.spec.pattern,
            "apply-to": to_snake(policy.spec.apply_to.value),
            "definition": policy.definition,
            "priority": policy.spec.priority,
        }
        for policy in request.session.broker.policies.policies
        if policy.spec.operator == operator and request.covers(policy.spec.virtual_host)
        if request.session.principal.may_list(policy.spec.virtual_host)
    ]


async def _policy(request: Request, *, operator: bool) -> Json:
    for policy in await list_policies(request, operator=operator):
        if policy["name"] == request.path["name"]:
            return policy
    raise NotFoundError(f"the policy {request.path['name']!r} does not exist")


ROUTES = tuple(
    Route("GET", path + rest, partial(answer, operator=operator))
    for path, operator in (("policies", False), ("operator-policies", True))
    for rest, answer in (("", list_policies), ("/{host}", list_policies), ("/{host}/{name}", _policy))
)
