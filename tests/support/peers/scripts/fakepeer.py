#!/usr/bin/env python3
"""A scripted NNTP peer that gives the answers a real server seldom gives.

    fakepeer.py --port 11130 --mode MODE [--match TEXT] [--after N] [--delay S]

It listens on 127.0.0.1 (port 0 picks a free one), prints the port in its
first line, and then one JSON object a line for each event:

    {"t": 0.012, "conn": 1, "event": "CHECK", "id": "<a@b>", "reply": "238"}

Modes
    ok          203, CHECK 238 (438 when it has the article), TAKETHIS 239 or 439,
                IHAVE 335 then 235, or 435 when it has the article
    501         like ok, but a CHECK or IHAVE of a matching message-ID gets 501,
                which carries no message-ID
    431         CHECK gets 431 and IHAVE 436; with --after N, only the first N
                offers are deferred, counted over all connections
    nostream    MODE STREAM gets 500, so only IHAVE works
    slow        like ok, but each answer waits --delay seconds
    close       accept the TCP connection and close it without a greeting
    400         greet with 400 and close
    502         greet with 502 and close
    drop        like ok, but close after --after N commands of each
                connection, without an answer to the last one
    403         the TAKETHIS body (or IHAVE body) of a matching message-ID gets
                403, a storage failure, and the article is not kept
    take431     like ok, but the TAKETHIS of a matching message-ID gets 431, as
                some servers wrongly do, and the article is not kept

Matching: a message-ID matches if it contains --match. An empty --match, the
default, matches every message-ID.

The article store is kept in memory and lives as long as the program. SIGINT or
SIGTERM ends it; the last line is a summary: {"event": "summary", "have": [...]}.
"""

import argparse
import asyncio
import json
import signal
import time

MODES = ("ok", "501", "431", "nostream", "slow", "close", "400", "502", "drop", "403", "take431")
GREETINGS = {"400": b"400 come back later", "502": b"502 no permission"}


class Peer:
    """The state that all connections share: the mode, the store and the log."""

    def __init__(self, mode: str, match: str, after: int | None, delay: float) -> None:
        self.mode = mode
        self.match = match.encode()
        self.after = after
        self.delay = delay if mode == "slow" else 0.0
        self.articles: dict[bytes, bytes] = {}
        self.deferred = 0
        self.connections = 0
        self.started = time.monotonic()

    def log(self, **event: object) -> None:
        event = {"t": round(time.monotonic() - self.started, 3), **event}
        print(json.dumps(event), flush=True)

    def matches(self, message_id: bytes) -> bool:
        return self.match in message_id

    def defers(self) -> bool:
        if self.mode != "431":
            return False
        self.deferred += 1
        return self.after is None or self.deferred <= self.after

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.connections += 1
        connection = Connection(self, self.connections, reader, writer)
        try:
            await connection.run()
        except (ConnectionError, asyncio.IncompleteReadError):
            self.log(conn=connection.number, event="lost")
        except asyncio.CancelledError:
            pass  # the program is ending; asyncio.streams would print a traceback
        finally:
            writer.close()


class Connection:
    """One client connection: reads commands in order and answers in order."""

    def __init__(
        self,
        peer: Peer,
        number: int,
        reader: asyncio.StreamReader,
        writer: asyncio.StreamWriter,
    ) -> None:
        self.peer = peer
        self.number = number
        self.reader = reader
        self.writer = writer
        self.commands = 0

    async def run(self) -> None:
        self.peer.log(conn=self.number, event="open")
        if self.peer.mode == "close":
            return
        if greeting := GREETINGS.get(self.peer.mode):
            await self.send(greeting)
            return
        await self.send(b"200 fakepeer ready")
        while line := await self.reader.readline():
            if not await self.command(line.split()):
                return
        self.peer.log(conn=self.number, event="eof")

    async def command(self, words: list[bytes]) -> bool:
        """Answer one command. False ends the connection."""
        verb = words[0].upper() if words else b""
        argument = words[1] if len(words) > 1 else b""
        body = await self.body() if verb == b"TAKETHIS" else b""
        self.commands += 1
        if self.peer.mode == "drop" and self.peer.after and self.commands >= self.peer.after:
            self.note(verb, argument, "dropped")
            return False
        handler = {
            b"MODE": self.mode_stream,
            b"CHECK": self.check,
            b"TAKETHIS": self.takethis,
            b"IHAVE": self.ihave,
            b"CAPABILITIES": self.capabilities,
            b"STAT": self.stat,
            b"QUIT": self.quit,
        }.get(verb, self.unknown)
        reply = await handler(argument, body)
        self.note(verb, argument, reply[:3].decode())
        await self.send(reply)
        return verb != b"QUIT"

    async def mode_stream(self, argument: bytes, _body: bytes) -> bytes:
        streams = argument.upper() == b"STREAM" and self.peer.mode != "nostream"
        return b"203 streaming permitted" if streams else b"500 what?"

    async def check(self, message_id: bytes, _body: bytes) -> bytes:
        if self.peer.mode == "nostream":
            return b"500 what?"
        if self.peer.mode == "501" and self.peer.matches(message_id):
            return b"501 syntax error"
        if self.peer.defers():
            return b"431 " + message_id
        return (b"438 " if message_id in self.peer.articles else b"238 ") + message_id

    async def takethis(self, message_id: bytes, body: bytes) -> bytes:
        if self.peer.mode == "nostream":
            return b"500 what?"
        if self.peer.mode == "403" and self.peer.matches(message_id):
            return b"403 cannot store the article"
        if self.peer.mode == "take431" and self.peer.matches(message_id):
            return b"431 " + message_id
        return (b"239 " if self.store(message_id, body) else b"439 ") + message_id

    async def ihave(self, message_id: bytes, _body: bytes) -> bytes:
        if self.peer.mode == "501" and self.peer.matches(message_id):
            return b"501 syntax error"
        if self.peer.defers():
            return b"436 later"
        if message_id in self.peer.articles:
            return b"435 duplicate"
        await self.send(b"335 send it")
        body = await self.body()
        if self.peer.mode == "403" and self.peer.matches(message_id):
            return b"403 cannot store the article"
        return b"235 thank you" if self.store(message_id, body) else b"437 duplicate"

    async def capabilities(self, _argument: bytes, _body: bytes) -> bytes:
        streaming = b"" if self.peer.mode == "nostream" else b"STREAMING\r\n"
        return b"101 list follows\r\nVERSION 2\r\nIHAVE\r\n" + streaming + b"."

    async def stat(self, message_id: bytes, _body: bytes) -> bytes:
        if message_id in self.peer.articles:
            return b"223 0 " + message_id
        return b"430 no such article"

    async def quit(self, _argument: bytes, _body: bytes) -> bytes:
        return b"205 bye"

    async def unknown(self, _argument: bytes, _body: bytes) -> bytes:
        return b"500 what?"

    def store(self, message_id: bytes, body: bytes) -> bool:
        if message_id in self.peer.articles:
            return False
        self.peer.articles[message_id] = body
        return True

    async def body(self) -> bytes:
        """Read a dot-terminated article and undo the dot-stuffing."""
        lines = []
        while (line := await self.reader.readline()) != b".\r\n":
            if not line:
                raise ConnectionError("closed inside an article")
            lines.append(line[1:] if line.startswith(b"..") else line)
        return b"".join(lines)

    async def send(self, reply: bytes) -> None:
        if self.peer.delay:
            await asyncio.sleep(self.peer.delay)
        self.writer.write(reply + b"\r\n")
        await self.writer.drain()

    def note(self, verb: bytes, argument: bytes, reply: str) -> None:
        self.peer.log(
            conn=self.number,
            event=verb.decode("latin-1"),
            id=argument.decode("latin-1"),
            reply=reply,
        )


async def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--port", type=int, default=0)
    parser.add_argument("--mode", choices=MODES, default="ok")
    parser.add_argument("--match", default="", help="message-IDs that the mode is for")
    parser.add_argument("--after", type=int, help="the N of modes drop and 431")
    parser.add_argument("--delay", type=float, default=1.0, help="seconds, mode slow")
    options = parser.parse_args()
    if options.mode == "drop" and not options.after:
        parser.error("mode drop needs --after N, N > 0")

    peer = Peer(options.mode, options.match, options.after, options.delay)
    server = await asyncio.start_server(peer.serve, "127.0.0.1", options.port, limit=1 << 20)
    stopped = asyncio.Event()
    for number in (signal.SIGINT, signal.SIGTERM):
        asyncio.get_running_loop().add_signal_handler(number, stopped.set)
    peer.log(event="listening", port=server.sockets[0].getsockname()[1], mode=options.mode)
    await stopped.wait()
    server.close()
    have = [message_id.decode("latin-1") for message_id in peer.articles]
    peer.log(event="summary", connections=peer.connections, have=have)


if __name__ == "__main__":
    asyncio.run(main())
