"""The time that clients have to reconnect after a restart, with its real value."""

import asyncio
from unittest.mock import patch

from support.common.loop_time import skip_time
from unit.store.mqtt.peers import connect


async def test_will_waits_90_seconds_after_a_restart(core):
    await connect(core, "asleep", will=b"asleep", keep_alive=255)
    await connect(core, "gone", will=b"gone")
    loop = asyncio.get_running_loop()
    with patch.object(loop, "call_later", wraps=loop.call_later) as call_later:
        await core.restart(clean=False)
        await core.mqtt.open()
    assert {90, 1.5 * 255} <= {each.args[0] for each in call_later.call_args_list}
    assert not core.status("orders").ready
    await skip_time(90)
    await core.until(lambda: core.status("orders").ready)
    assert await core.contents("orders") == [b"gone"]
