"""The queue that holds the messages of MQTT subscribers, and the retained ones."""

MQTT_LOG = "amq.mqtt.messages"


def with_log(targets: tuple[str, ...]) -> tuple[str, ...]:
    """Return the queues of a retained message, which `MQTT_LOG` takes even without subscribers."""
    return targets if MQTT_LOG in targets else (*targets, MQTT_LOG)
