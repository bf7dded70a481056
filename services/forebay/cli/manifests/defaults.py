"""Warns about released defaults that can stop messages, unless a manifest has chosen them."""

from collections.abc import Iterator

from forebay.api import Violation
from forebay.api.v1alpha1 import Service, Store


def unchosen_defaults(service: Service) -> Iterator[Violation]:
    """Yield a warning for each such setting that a service omits."""
    if not (isinstance(service, Store) and service.spec.listeners.serve_mqtt):
        return
    stated = service.spec.mqtt.model_fields_set
    if "backlog_overflow" not in stated:
        problem = "is not set, so abandoned sessions can hold up publishers"
        remedy = "set it to TrimOffline, or to BlockPublishers to drop nothing"
        yield Violation(("spec", "mqtt", "backlogOverflow"), f"{problem}; {remedy}")
    if stated.isdisjoint(("keep_refused_messages", "drop_refused_messages")):
        problem = "is not set, so one forbidden message can silence an MQTT 3 device"
        remedy = "set it to true, or to false to disconnect such a device"
        yield Violation(("spec", "mqtt", "keepRefusedMessages"), f"{problem}; {remedy}")
