"""Specs of the resources that connect to a Store: a continuous archive and a Shovel."""

from support.kube.operator_harness import resource

SPEC = {
    "job": "archive",
    "targetRef": {"kind": "Store", "name": "shop"},
    "output": "/lake/shop",
    "volumes": [{"claim": "lake", "path": "/lake"}],
}


SOURCE = {"conduit": {"name": "press", "subscription": "all", "create": {"uri": "/plant/**"}}}


def shovel(**spec):
    return resource("Shovel", "mover", **{"source": SOURCE, "destination": {"store": {"name": "shop"}}, **spec})
