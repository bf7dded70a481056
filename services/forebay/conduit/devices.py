"""Turns the rules in `spec.authentication.devices` and their key files into the devices that a node admits."""

from collections.abc import Iterable, Iterator, Sequence
from ipaddress import ip_network

from forebay.api.device_keys import DeviceKeys, read_device_keys
from forebay.api.v1alpha1 import ConduitNode, SecretReference
from forebay.api.v1alpha1.conduitnode import PLACEHOLDER, DeviceRule
from forebay.common.errors import FieldError
from forebay.protocols.conduit.device import Device, Right
from forebay.runtime.config.document import ConfigDocument


def device_keys(node: ConduitNode, document: ConfigDocument) -> DeviceKeys:
    """Read a node's device authentication keys from the key files in its Secrets. A missing file counts as empty."""

    def read(reference: SecretReference) -> str | None:
        value = document.secrets.get(f"{node.metadata.namespace}/{reference.name}", {}).get(reference.key)
        return None if value is None else value.reveal()

    return read_device_keys(node.spec, read)


def missing_key_files(node: ConduitNode, document: ConfigDocument) -> Iterator[FieldError]:
    """Yield an error for each device rule whose `keysFrom` refers to a missing Secret or Secret key."""
    for position, rule in enumerate(_rules(node)):
        if rule.keys_from:
            reference, field = rule.keys_from.secret_ref, f"spec.authentication.devices[{position}].keysFrom.secretRef"
            try:
                document.referenced(node.metadata.namespace, reference.name, reference.key, field)
            except FieldError as error:
                yield error


def admitted_devices(node: ConduitNode, document: ConfigDocument) -> list[Device]:
    """Return the devices to admit: one for each device key, and one for each rule that admits IP networks."""
    keyed = device_keys(node, document).rules
    devices = [Device(name, *_rights(name, rules), key=key.encode()) for (name, key), rules in keyed.items()]
    for rule in _rules(node):
        if rule.networks:
            networks = tuple(ip_network(network, strict=False) for network in rule.networks)
            devices.append(Device(rule.name, *_rights(rule.name, [rule]), networks=networks))
    return devices


def _rules(node: ConduitNode) -> Sequence[DeviceRule]:
    authentication = node.spec.authentication
    return (authentication.devices or ()) if authentication else ()


def _rights(name: str, rules: Sequence[DeviceRule]) -> tuple[Right, Right]:
    """Return what a device may publish and what it may subscribe to, according to its rules."""
    publish = _right(name, (pattern for rule in rules for pattern in rule.publish))
    subscribe = _right(name, (pattern for rule in rules for pattern in rule.subscribe))
    return publish, subscribe


def _right(name: str, patterns: Iterable[str]) -> Right:
    # Sorted, so that a new order is no change and ends no session.
    return Right(tuple(sorted({pattern.replace(PLACEHOLDER, name) for pattern in patterns})))
