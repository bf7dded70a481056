"""A shared MQTT subscription and its queue."""

from forebay.store.mqtt.wire.fields import string
from forebay.store.mqtt.wire.packets import UNSUBACK, UNSUBSCRIBE
from unit.store.mqtt.peers import FIRST

GROUP, QUEUE = "$share/g/jobs", "amq.share.g/jobs"


async def unsubscribe(member):
    assert await member.call(UNSUBSCRIBE, FIRST + string(GROUP)) == (UNSUBACK, FIRST)
