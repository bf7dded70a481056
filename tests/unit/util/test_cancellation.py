import asyncio
import gc
import weakref

from forebay.util.cancellation import detach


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
