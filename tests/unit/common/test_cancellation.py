import asyncio
import gc
import weakref

import pytest

from forebay.common.cancellation import detach, shielded


async def test_detached_work_is_forgotten_with_its_error():
    async def fail():
        raise OSError

    unhandled = []
    asyncio.get_running_loop().set_exception_handler(lambda _, context: unhandled.append(context))
    task = weakref.ref(detach(fail()))
    for _ in range(3):
        await asyncio.sleep(0)
    gc.collect()
    assert (task(), unhandled) == (None, [])


async def test_shielded_work_outlasts_its_caller_and_logs_no_exception_that_another_task_handles(caplog):
    work = asyncio.get_running_loop().create_future()
    impatient, patient = asyncio.create_task(shielded(work)), asyncio.create_task(shielded(work))
    await asyncio.sleep(0)
    impatient.cancel()
    await asyncio.wait([impatient])
    work.set_exception(OSError("handled"))
    with pytest.raises(OSError, match="handled"):
        await patient
    assert impatient.cancelled()
    assert caplog.records == []
