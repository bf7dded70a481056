"""Applies and pauses resources in the operator's harness, and reads which clients a Store admits."""

PAUSED = {"forebay.dev/paused": "true"}


def admitted(harness):
    [manifest] = harness.service("shop", "store").document.manifests
    return set(manifest["spec"].get("clients", ()))


async def applied(harness, *bodies):
    harness.apply(*bodies)
    await harness.settle()


def paused(body):
    return body | {"metadata": body["metadata"] | {"annotations": PAUSED}}
