"""A process: its threads, and its attachment to a router."""

import asyncio
import secrets
from collections.abc import Coroutine, Sequence
from inspect import iscoroutinefunction
from pathlib import Path
from types import TracebackType
from typing import Any, Self, cast

import structlog

from forebay.client.channels import open_channel
from forebay.client.router.errors import RegistrationError, ThreadEndedError
from forebay.client.router.handlers import BlockingHandler, Handler, OnEvent, run, run_blocking
from forebay.client.router.request_buffer import RequestBuffer
from forebay.client.router.settings import ProcessSettings
from forebay.client.router.stream import FreightDispatcher, RouterStream
from forebay.client.router.thread import MAX_INCARNATIONS, OutboxRegistry, Thread
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.router.core.address import DEFAULT_DOMAIN, check_name, split
from forebay.router.core.events import Dropped
from forebay.router.core.flags import MULTICAST
from forebay.router.core.groups import GroupFilters
from forebay.router.core.message import Message
from forebay.router.core.skal import ALARM_THREAD_CRASHED, DROP_SHUTDOWN
from forebay.router.core.threadqueue import QueueLimits
from forebay.runtime import Clock, ServiceError, SystemClock

TICK_SECONDS = 0.5
"""How often is looked for messages without a receipt, and for what is not used any more."""
log = structlog.stdlib.get_logger(__name__)


class Process:
    """Holds threads that send messages to each other, and to those of other processes by way of a router.

        async with Process.connect("127.0.0.1:7720", "greeter") as process:

            async def greet(thread: Thread, message: Message) -> None:
                thread.reply(message, "greeting", b"hello " + message.body)

            greeter = await process.thread("greeter", greet)
            await greeter.wait()

    When the router is lost, the process attaches again, to another one if it was given several, and resolves what was
    on its way: nothing is lost and nothing is handled twice. Leaving the context ends all threads, and waits for the
    receipts of what they have sent.
    """

    def __init__(
        self, name: str, routers: Sequence[str], tls: Path | None, settings: ProcessSettings, clock: Clock
    ) -> None:
        """See `connect`."""
        check_name("process", name)
        self.name = name
        self.incarnation = secrets.randbits(63)
        self.domain = DEFAULT_DOMAIN
        """Of its threads; told by the router."""
        self.settings = settings
        self.clock = clock
        self.now = clock.monotonic()
        """The time, not long ago."""
        self.threads: dict[str, Thread] = {}
        """By name. Those that are ending too."""
        self.epoch = 0
        """Counts changes of `threads`."""
        self.filters = GroupFilters()
        self.outgoing = RequestBuffer(settings.request_octets)
        self.outboxes = OutboxRegistry(self.outgoing, clock)
        """What was sent."""
        self.incoming = FreightDispatcher(self)
        self._stream = RouterStream(self, [open_channel(router, tls) for router in routers])
        self._registrations = PendingRegistrations(name, self.outgoing)
        self._tasks: set[asyncio.Task[None]] = set()
        self._supervisor = ThreadSupervisor(self)
        self._running: asyncio.Task[None]

    @classmethod
    def connect(
        cls,
        router: str | Sequence[str],
        name: str,
        *,
        tls: Path | None = None,
        settings: ProcessSettings | None = None,
    ) -> Self:
        """A process of that name, for `async with`, within a running event loop.

        `router` is `host:port` or `unix:/path`, or several of them, all of one domain, that are tried in turn. `tls` is
        a folder with tls.crt, tls.key and ca.crt. Raises `AddressError`, `BadNameError` or `CertificateError`.
        """
        routers = [router] if isinstance(router, str) else router
        return cls(name, routers, tls, settings or ProcessSettings(), SystemClock())

    async def __aenter__(self) -> Self:
        """Attach. Raises `ServiceError` when no router takes the process."""
        running = self.spawn(self._attach())
        attached = asyncio.ensure_future(self._stream.attached.wait())
        try:
            await asyncio.wait([running, attached], return_when=asyncio.FIRST_COMPLETED)
            if running.done():
                await running
        except BaseException:
            await self._close()
            raise
        finally:
            attached.cancel()
        self._running = running
        self.spawn(self._tick())
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        try:
            if error is None:
                await self._end()
        finally:
            await self._close()

    async def _attach(self) -> None:
        """Stay attached. When no router takes the process any more, all its threads end."""
        try:
            await self._stream.run()
        except ServiceError as error:
            self._supervisor.fail(error)
            raise

    def spawn(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        """Run something until it ends, or the process does."""
        task = asyncio.get_running_loop().create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    async def _end(self) -> None:
        """End all threads, and leave."""
        await self._supervisor.stop(self.settings.farewell)
        try:
            async with asyncio.timeout(self.settings.farewell):
                await self.flush()
        except TimeoutError:
            log.warning("the process ends before all receipts have come", messages=self.outboxes.unresolved())
        if self._stream.attached.is_set():
            self._stream.leave()
            await asyncio.wait([self._running])

    async def _close(self) -> None:
        while tasks := list(self._tasks):
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
        await self._stream.close()

    # Threads.

    async def thread(
        self,
        name: str,
        handler: Handler | BlockingHandler | None = None,
        *,
        on_event: OnEvent | None = None,
        queue: QueueLimits | None = None,
    ) -> Thread:
        """Begin a thread, once the router knows it.

        The handler is called for each message, one after the other. A coroutine function runs on the event loop; any
        other may block, and runs in a thread of the operating system with a `BlockingThread` to send by. An exception
        of it ends the thread. Without a handler the thread only sends. `on_event` is called with what it is told beside
        messages: `Dropped` and `Crashed`.

        Raises `BadNameError`, `RegistrationError` when the name is taken or not allowed, and `ThreadEndedError` when
        the process has ended.
        """
        check_name("thread", name)
        if self._running.done():
            raise ThreadEndedError(f"process {self.name} has ended: it begins no thread any more")
        if name in self.threads:
            taken = pb.REGISTRATION_STATE_TAKEN
            raise RegistrationError(
                pb.Registration(name=name, state=taken, problem=f"process {self.name} has a thread {name} already")
            )
        thread = Thread(self, name, secrets.randbits(39) * MAX_INCARNATIONS, queue or self.settings.queue)
        self.threads[name] = thread
        self.epoch += 1
        try:
            await self._registrations.register(thread, self._running, attached=self._stream.attached.is_set())
        except BaseException:
            self.remove(thread)
            raise
        self._supervisor.begin(thread, handler, on_event)
        return thread

    def remove(self, thread: Thread) -> None:
        """A name is free again."""
        if self.threads.get(thread.name) is thread:
            del self.threads[thread.name]
        self.incoming.forget(thread.address)
        self.epoch += 1

    def local(self, address: str) -> Thread | None:
        """The thread of this process that has the address."""
        name, domain = split(address)
        return self.threads.get(name) if domain == self.domain else None

    def join(self, thread: str, group: str, pattern: str) -> None:
        """A thread takes messages of a group."""
        if self.filters.join(group, thread, pattern):
            self.outgoing.membership(thread, group)

    def leave(self, thread: str, group: str) -> None:
        """A thread takes no more messages of a group."""
        if self.filters.leave(group, thread):
            self.outgoing.membership(thread, group, leave=True)

    async def flush(self) -> None:
        """Wait until all that was sent has its receipt."""
        await self.outboxes.wait_empty(lambda _: True)

    async def flushed(self, thread: Thread) -> None:
        """Wait until all that a thread has sent has its receipt."""
        await self.outboxes.wait_empty(lambda owner: owner is thread)

    # Called by the attachment.

    def welcome(self, welcome: pb.Welcome) -> None:
        """There is a way to a router: tell it all that it has to know, and send again what has no receipt."""
        self.domain = welcome.domain
        self.outgoing.restart()
        for thread in self.threads.values():
            self.outgoing.birth(thread.name, thread.incarnation)
        for name, group in self.filters.memberships():
            self.outgoing.membership(name, group)
        self.outboxes.rewind()

    def receive(self, response: pb.AttachResponse) -> None:
        """What a router tells."""
        # Those parts that are there, in the order of their numbers.
        for part, value in response.ListFields():
            if part.name == "freight":
                self.incoming.freight(value)
            elif part.name == "registrations":
                for registration in value:
                    self._registered(registration)

    def _registered(self, registration: pb.Registration) -> None:
        known = registration.state == pb.REGISTRATION_STATE_REGISTERED
        if (
            not self._registrations.answered(registration)
            and not known
            and (thread := self.threads.get(registration.name))
        ):
            # It was registered before, by a router that is gone, and meanwhile another has its name.
            log.error("a thread has lost its name", thread=thread.address, problem=registration.problem)
            thread.stop()

    def send_xon(self, thread: Thread, sender: str) -> None:
        """A thread is not full any more, and somebody waits for that."""
        local = self.local(sender)
        if local:
            local.gate.xon(thread.address)
        else:
            self.outgoing.signal(thread.address, sender, pb.SIGNAL_KIND_XON)

    def request_xon(self, thread: Thread, blocker: str) -> None:
        """A thread has waited for another for long."""
        local = self.local(blocker)
        if local is None:
            if self._stream.attached.is_set():
                self.outgoing.signal(thread.address, blocker, pb.SIGNAL_KIND_NTF_XON)
        elif local.ending or local.queue.low:
            thread.gate.xon(blocker)
        else:
            local.gate.waiters.add(thread.address)

    tell_xon = send_xon
    ask_xon = request_xon

    async def _tick(self) -> None:
        """Send again what has waited for its receipt for too long; let go of what is not used any more."""
        pruned = self.now
        while True:
            await self.clock.sleep(TICK_SECONDS)
            self.now = now = self.clock.monotonic()
            if self._stream.attached.is_set():
                self.outboxes.repeat(now)
            if now - pruned > self.settings.idle:
                pruned = now
                for thread in self.threads.values():
                    thread.forget_idle(now - self.settings.idle)
                self.outboxes.prune()


class PendingRegistrations:
    """By name and incarnation. A router that is lost before it answers is told again, as of all threads."""

    def __init__(self, process: str, outgoing: RequestBuffer) -> None:
        self._process = process
        self._outgoing = outgoing
        self._waiting: dict[tuple[str, int], asyncio.Future[None]] = {}

    async def register(self, thread: Thread, running: asyncio.Task[None], *, attached: bool) -> None:
        """Wait until a router knows a thread; `running` is done when the process has ended.

        Raises `RegistrationError` when it does not let it have its name, and `ThreadEndedError`.
        """
        answered: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        key = (thread.name, thread.incarnation)
        self._waiting[key] = answered
        try:
            if attached:
                self._outgoing.birth(*key)
            await asyncio.wait([answered, running], return_when=asyncio.FIRST_COMPLETED)
            if not answered.done():
                raise ThreadEndedError(f"process {self._process} has ended before the router knew thread {thread.name}")
            answered.result()
        finally:
            del self._waiting[key]

    def answered(self, registration: pb.Registration) -> bool:
        """A router tells what became of a thread; whether somebody has waited for that."""
        answered = self._waiting.get((registration.name, registration.incarnation))
        if answered is None or answered.done():
            return False
        if registration.state == pb.REGISTRATION_STATE_REGISTERED:
            answered.set_result(None)
        else:
            answered.set_exception(RegistrationError(registration))
        return True


class ThreadSupervisor:
    """All threads of one process that run."""

    def __init__(self, process: Process) -> None:
        self._process = process
        self._tasks: dict[Thread, asyncio.Task[None]] = {}
        self._failure: Exception | None = None

    def begin(self, thread: Thread, handler: Handler | BlockingHandler | None, on_event: OnEvent | None) -> None:
        """Have a thread run."""
        self._tasks[thread] = self._process.spawn(self._run(thread, handler, on_event))

    async def stop(self, grace: float) -> None:
        """Have all of them end, and cut off those that take longer than so many seconds."""
        for thread in self._tasks:
            thread.stop()
        if tasks := list(self._tasks.values()):
            _, late = await asyncio.wait(tasks, timeout=grace)
            for task in late:
                task.cancel()
            await asyncio.gather(*late, return_exceptions=True)

    def fail(self, error: Exception) -> None:
        """Cut all of them off, since the process cannot go on."""
        self._failure = error
        for task in list(self._tasks.values()):
            task.cancel()

    async def _run(self, thread: Thread, handler: Handler | BlockingHandler | None, on_event: OnEvent | None) -> None:
        """A thread, to its end."""
        error: Exception | None = None
        try:
            if handler is None or iscoroutinefunction(handler) or iscoroutinefunction(type(handler).__call__):
                await run(thread, cast("Handler | None", handler), on_event)
            else:
                await run_blocking(thread, cast("BlockingHandler", handler), on_event)
        except Exception as problem:
            error = problem
            log.exception("thread crashed", thread=thread.address)
            comment = f"{type(problem).__name__}: {problem}"
            thread.raise_alarm(ALARM_THREAD_CRASHED, comment, severity=pb.SEVERITY_ERROR)
        finally:
            self._ended(thread, error or self._failure)

    def _ended(self, thread: Thread, error: Exception | None) -> None:
        """Nobody waits for the thread any more; senders are told of what it has not handled."""
        del self._tasks[thread]
        thread.ending = True
        for message in thread.queue.clear():
            self._drop(message, thread)
        thread.close(error)
        self._process.filters.drop(thread.name)
        self._process.epoch += 1
        self._process.spawn(self._unregister(thread))

    def _drop(self, message: Message, thread: Thread) -> None:
        head = message.head
        if head.flags & MULTICAST:
            return
        extra = "the thread has ended before it came to this message"
        if sender := self._process.local(head.sender):
            sender.dropped(Dropped(DROP_SHUTDOWN, message.marker, thread.address, extra), head.flags)
        else:
            self._process.outgoing.drop(message, extra)

    async def _unregister(self, thread: Thread) -> None:
        """The name is free again once all that the thread has sent has its receipts."""
        await self._process.flushed(thread)
        self._process.remove(thread)
        self._process.outgoing.death(thread.name)
