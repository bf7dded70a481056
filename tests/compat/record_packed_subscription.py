"""Records `conduit-durable-v1.1.json`: a partly acknowledged block, a whole one, and batches that are not packed.

In tests/: `python -m compat.record_packed_subscription FILE`.
"""

import asyncio
import json
import sys
from pathlib import Path

from support.conduit.durable_samples import peek
from support.conduit.readings import pack_node, readings
from support.conduit.server import ConduitServer
from support.peers.valkey import Valkey, run_valkey

EXPORT = """
local commands = {}
for _, key in ipairs(redis.call('KEYS', 'forebay:{conduitnode/*')) do
  local kind = redis.call('TYPE', key).ok
  if kind == 'hash' then table.insert(commands, {'HSET', key, unpack(redis.call('HGETALL', key))}) end
  if kind == 'set' then table.insert(commands, {'SADD', key, unpack(redis.call('SMEMBERS', key))}) end
  for _, member in ipairs(kind == 'zset' and redis.call('ZRANGE', key, 0, -1) or {}) do
    table.insert(commands, {'ZADD', key, redis.call('ZSCORE', key, member), member})
  end
  for _, entry in ipairs(kind == 'stream' and redis.call('XRANGE', key, '-', '+') or {}) do
    table.insert(commands, {'XADD', key, entry[1], unpack(entry[2])})
  end
end
return commands
"""


async def fill(node: ConduitServer, valkey: Valkey) -> list[tuple[int, bytes]]:
    async with node.client() as client, client.attach("recorder") as attachment:
        await client.create_subscription("archive", "/plant/**", max_stored_bytes=50_000)
        publisher = await attachment.publisher("/plant/press")
        for first in range(0, 12, 2):
            if first in (4, 8):
                await pack_node(node, valkey.url)
            await publisher.deliver(readings(2, first), durable=True)
        async with client.consume("archive") as consumer:
            await consumer.ack(await anext(consumer), 1)
        return await peek(client, 11)


async def record() -> dict:
    async with run_valkey() as valkey:
        node = ConduitServer(valkey.directory, "press", valkey.url)
        await node.start()
        samples = await fill(node, valkey)
        await node.stop()
        commands = await valkey.command("EVAL", EXPORT, 0)
    return {"uid": node.uids["ConduitNode/press"], "samples": samples, "commands": commands}


def write_fixture(contents: dict) -> None:
    text = json.dumps(contents, indent=1, default=lambda data: data.decode("latin-1"))
    Path(sys.argv[1]).write_text(f"{text}\n")


if __name__ == "__main__":
    write_fixture(asyncio.run(record()))
