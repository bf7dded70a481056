"""Finds the listeners in a service's spec that use a loopback address, and so are unreachable from other pods."""

from forebay.api import Violation
from forebay.api.v1alpha1 import Service
from forebay.common.network.address import Address


def loopback_listeners(service: Service) -> list[Violation]:
    """Return a warning for each enabled listener whose address is set to loopback."""
    remedy = "remove the field to listen on loopback locally and on all addresses in a pod"
    return [
        Violation(("spec", "listeners", name, "address"), f"{address} is unreachable from outside a pod; {remedy}")
        for name, listener in service.spec.listeners.model_dump(exclude_none=True).items()
        if listener.get("enabled", True) and (address := listener.get("address")) and Address(address, 0).is_loopback
    ]
