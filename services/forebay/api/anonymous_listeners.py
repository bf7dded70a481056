"""Decides on which of a Store's listeners MQTT clients need no credentials."""

from ipaddress import ip_address

from forebay.api.v1alpha1.store import ENCRYPTED_LISTENERS, MqttListenerName, StoreSpec


def anonymous_listeners(spec: StoreSpec, *, in_cluster: bool) -> tuple[MqttListenerName, ...]:
    """Return `spec.mqtt.anonymousListeners`, or by default the enabled MQTT listeners that are not exposed."""
    if spec.mqtt.anonymous_listeners is not None:
        return tuple(spec.mqtt.anonymous_listeners)
    is_exposed = _has_outside_service if in_cluster else _has_outside_address
    return tuple(name for name in MqttListenerName if getattr(spec.listeners, name) and not is_exposed(spec, name))


def _has_outside_service(spec: StoreSpec, name: str) -> bool:
    if spec.service and spec.service.type not in (None, "ClusterIP"):
        return True
    external = spec.external_service
    return external is not None and external.type != "ClusterIP" and name in (external.listeners or ENCRYPTED_LISTENERS)


def _has_outside_address(spec: StoreSpec, name: str) -> bool:
    address = getattr(spec.listeners, name).address
    try:
        return address not in (None, "localhost") and not ip_address(address).is_loopback
    except ValueError:
        return True
