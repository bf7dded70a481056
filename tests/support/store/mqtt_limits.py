"""Brings the backlogs, the memory and the queues of MQTT clients to their limits."""

from dataclasses import replace

from forebay.store.queueing.publishing.topology import Binding
from support.store.broker import FakeUser


def leave_memory(core, size):
    """Shrink the budget so that this many bytes of it are free."""
    memory = core.broker.memory
    shares = replace(core.broker.shares, budget=memory.size - memory.free + size, mqtt_weight=1)
    memory.shares = lambda: shares


def bodies(count):
    return [b"%050d" % number for number in range(count)]


async def publish(core, topic, *contents, **fields):
    outcomes = await core.publish(topic, *contents, **fields)
    await core.mqtt.sessions.dispatcher.catch_up()
    return set(outcomes)


async def trim(core):
    """Return the number of messages that offline sessions have lost."""
    await core.mqtt.sessions.dispatcher.trimmer.run()
    return core.mqtt.context.drops["offline-limit"]


class ShopUser(FakeUser):
    default_host = "shop"

    def may_enter(self, host):
        return host == "shop"


class Device(FakeUser):
    def may_use_topic(self, permission, exchange, routing_key):
        return routing_key == "orders"


async def bind_small_queue(core, **arguments):
    await core.declare("small", {f"x-{name.replace('_', '-')}": value for name, value in arguments.items()})
    core.broker.topology.bind(Binding("amq.topic", "small", "orders"))
