"""The internal queue that stores retained MQTT messages and the messages destined for MQTT subscribers."""

MQTT_LOG = "amq.mqtt.messages"


def with_log(targets: tuple[str, ...]) -> tuple[str, ...]:
    """Return a retained MQTT message's target queues, with the internal queue `MQTT_LOG` added if missing.

    A retained message is stored in that queue even if it has no subscribers.
    """
    return targets if MQTT_LOG in targets else (*targets, MQTT_LOG)
