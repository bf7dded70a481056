"""A chat across domains: `chat.py NAME DOMAIN,DOMAIN ROUTER...`. Type `@bob@west hello` to message only bob."""

import asyncio
import sys

from forebay.client.router import Dropped, Event, Message, OutcomeUnknown, Process, Thread

HALL = "hall"  # the group that all chat members of a domain join


async def on_message(thread: Thread, message: Message) -> None:
    if message.sender != thread.address:
        print(f"{message.sender}: {message.body.decode()}", flush=True)


def on_event(thread: Thread, event: Event) -> None:
    if isinstance(event, Dropped | OutcomeUnknown):
        print(f"no receipt from {event.recipient}: {event.name}", flush=True)


def say(member: Thread, domains: str, line: str) -> None:
    if line.startswith("@"):
        recipient, _, text = line[1:].partition(" ")
        member.send(recipient, "whisper", text.encode())
    else:
        for domain in domains.split(","):
            member.multicast(f"{HALL}@{domain}", "say", line.encode())


async def main(name: str, domains: str, *routers: str) -> None:
    async with Process.connect(routers, name) as process:
        member = await process.thread(name, on_message, on_event=on_event, on_error="reject")
        member.join(HALL)
        print(f"you are {member.address}", flush=True)
        while line := await asyncio.to_thread(sys.stdin.readline):
            say(member, domains, line.strip())
            await member.drain()


asyncio.run(main(*sys.argv[1:]))
