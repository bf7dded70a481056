"""The internal queue that stores retained MQTT messages and the messages destined for MQTT subscribers."""

MQTT_LOG = "amq.mqtt.messages"


def with_log(targets: tuple[str, ...]) -> tuple[str, ...]:
    """Add `MQTT_LOG` to a retained message's target queues, since it is stored there even without subscribers."""
    return targets if MQTT_LOG in targets else (*targets, MQTT_LOG)
