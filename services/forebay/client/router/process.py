"""Defines `Process`, which hosts Router threads (named message endpoints) and connects them to a router."""

from collections.abc import Sequence
from typing import Self

from forebay.client.channels import open_channel
from forebay.client.main_import import check_may_receive
from forebay.client.router.stream import RouterStream
from forebay.client.secret import read_secret
from forebay.common.arguments import Directory
from forebay.common.clock import Clock, SystemClock
from forebay.common.errors import AddressError
from forebay.protocols.router.endpoint.host import BaseProcess
from forebay.protocols.router.endpoint.settings import ProcessSettings


class Process(BaseProcess):
    """Hosts Router threads, which are named endpoints that send and receive messages.

    They exchange messages with each other directly, and with the Router threads of other processes through a router.

        async with Process.connect("127.0.0.1:7720", "greeter") as process:

            async def greet(thread: Thread, message: Message) -> None:
                thread.reply(message, "greeting", b"hello " + message.body)

            greeter = await process.thread("greeter", greet)
            stop = asyncio.Event()
            asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stop.set)
            greeter.ended.add_done_callback(lambda _: stop.set())
            await stop.wait()

    If the connection fails, the process reconnects, to another router if it has several. It then retransmits
    unacknowledged messages, and recipients discard duplicates.

    When the block ends without an error, the Router threads first handle their queued messages. The process then waits
    for the acknowledgements of the messages that they sent. Each of these two waits lasts at most `shutdown_timeout`.
    Await `flush` first to wait for as long as the recipients need.

    Unless the block ends with an exception, it then raises `UndeliveredError` for the messages that have failed or are
    still unconfirmed, if neither an `on_event` callback nor `flush` has reported them.
    """

    def __init__(
        self,
        name: str,
        routers: Sequence[str] = (),
        tls: Directory | None = None,
        settings: ProcessSettings | None = None,
        clock: Clock | None = None,
    ) -> None:
        """Create a client process that will connect to one of `routers`.

        Applications create a process with `Process.connect`.
        """
        if settings is None or clock is None:
            raise TypeError("Process() does not take an address: use Process.connect(address, name)")
        super().__init__(name, settings, clock)
        self._stream = RouterStream(self, [open_channel(router, tls) for router in routers])

    async def __aenter__(self) -> Self:
        """Attach to a router.

        Raises:
            ServiceError: No router accepted the process within `ProcessSettings.retry_timeout`.
        """
        check_may_receive("a Router process")
        return await super().__aenter__()

    @property
    def attached(self) -> bool:
        """Whether the process is attached to a router at present."""
        return self._stream.attached.is_set()

    @classmethod
    def connect(
        cls,
        router: str | Sequence[str],
        name: str,
        *,
        tls: Directory | None = None,
        settings: ProcessSettings | None = None,
    ) -> Self:
        """Create a process, for use with `async with`.

        Args:
            router: `host:port` or `unix:/path`, or several routers of one domain to try in turn.
            name: Name of the process, shown in status output and alarms.
            tls: Directory with tls.crt, tls.key and ca.crt. By default, use plain text.
            settings: Limits and timeouts.

        Returns:
            The process. It attaches when its context is entered.

        Raises:
            AddressError: An address is invalid.
            BadNameError: The name is invalid.
            CertificateError: The TLS files are missing or invalid.
        """
        routers = [router] if isinstance(router, str) else router
        if not routers:
            raise AddressError(f"router is {router!r}: give at least one address")
        return cls(name, routers, tls, settings or ProcessSettings(), SystemClock())

    @classmethod
    def from_secret(
        cls, directory: Directory | None = None, *, name: str, settings: ProcessSettings | None = None
    ) -> Self:
        """Create a process from a Secret that the operator wrote, for use with `async with`.

        Args:
            directory: Where the Secret is mounted. If None, read the environment.
            name: Name of the process, shown in status output and alarms.
            settings: Limits and timeouts.

        Returns:
            The process. It attaches when its context is entered.

        Raises:
            AddressError: The Secret has no valid address.
            BadNameError: The name is invalid.
            CertificateError: The Secret has no valid certificate.
        """
        address, tls = read_secret(directory)
        return cls.connect(address, name, tls=tls, settings=settings)
