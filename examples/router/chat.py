"""A chat across domains: `chat.py NAME DOMAIN,DOMAIN ROUTER...`. Type `@bob@west hello` to message only bob."""

import asyncio
import sys

from standard_input import input_lines

from forebay.client.router import Dropped, Event, Message, OutcomeUnknown, Process, Thread


async def on_message(thread: Thread, message: Message) -> None:
    if message.sender != thread.address:
        print(f"{message.sender}: {message.body.decode()}", flush=True)


def on_event(thread: Thread, event: Event) -> None:
    if isinstance(event, Dropped | OutcomeUnknown):
        print(f"no receipt from {event.recipient}: {event.name}", flush=True)


async def main(name: str, domains: str, *routers: str) -> None:
    async with Process.connect(routers, name) as process:
        member = await process.thread(name, on_message, on_event=on_event)
        member.join("hall")  # the group of all chat members in a domain
        async for line in input_lines(f"you are {member.address}"):
            if line.startswith(b"@"):
                recipient, _, text = line[1:].strip().partition(b" ")
                member.send(recipient.decode(), "whisper", text)
            else:
                for domain in domains.split(","):
                    member.multicast(f"hall@{domain}", "say", line.strip())
            await member.drain()
        await process.flush()


asyncio.run(main(*sys.argv[1:]))
