"""Adds members to a load-balanced group, and sends it jobs."""

from support.common.eventually import eventually


async def add_member(router, process, name, handler, pattern="", **options):
    thread = await process.thread(name, handler, **options)
    thread.join("workers", pattern)
    await eventually(lambda: router.switch.groups.of(name))
    return thread


def submit(thread, count, group="workers", name="job"):
    return [thread.send_confirmed(group, name, b"%d" % number, balanced=True) for number in range(count)]
