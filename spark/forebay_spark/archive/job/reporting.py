"""Publishes the status of a running archive job: over HTTP for the operator and Prometheus, or on standard output."""

import json
import sys
from argparse import ArgumentTypeError
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from socket import AF_INET, AF_INET6, IPPROTO_IPV6, IPV6_V6ONLY, has_dualstack_ipv6
from socketserver import TCPServer
from threading import Thread
from typing import Literal

from prometheus_client import CONTENT_TYPE_LATEST, CollectorRegistry, generate_latest

from forebay.api.jobs.archive_job import archive_metrics
from forebay.api.v1alpha1.status import MAX_ARCHIVE_ERROR, ArchiveProgress, ArchiveQueueProgress
from forebay.common.errors import AddressError
from forebay.common.network.address import Address, parse_address
from forebay.runtime.monitoring.metrics import LoopCollector
from forebay_spark.archive.job.coverage import shown
from forebay_spark.archive.job.status import ArchiveStatus, StatusCallback
from forebay_spark.errors import OptionError

Destination = Address | Literal["-"]
REQUEST_TIMEOUT = 5.0
"""Seconds after which the status server disconnects a silent client."""


def destination(text: str) -> Destination:
    """Parse the option that says where the archive job publishes its status. Raises `ArgumentTypeError`.

    `HOST:PORT` is an HTTP address to listen on, `:PORT` listens on all addresses, and `-` means standard output.
    """
    if text == "-":
        return "-"
    everywhere = "[::]" if has_dualstack_ipv6() else "0.0.0.0"  # noqa: S104 as requested
    try:
        address = parse_address(everywhere + text if text.startswith(":") else text)
    except AddressError:
        address = None
    if address is None or not address.port:
        raise ArgumentTypeError(f"invalid address {text!r}: specify HOST:PORT, :PORT for all addresses, or -")
    return address


@contextmanager
def status_reporter(target: Destination | None) -> Iterator[StatusCallback]:
    """Yield a callback that publishes the archive job's status, over HTTP or on standard output.

    If `target` is None, the callback does nothing. Raises `OptionError` if the HTTP address cannot be bound.
    """
    if not isinstance(target, Address):
        yield _print_status if target else lambda _: None
        return
    try:
        server = _StatusServer(target)
    except OSError as error:
        raise OptionError(f"cannot listen on {target}: {error.strerror}; choose another --status address") from None
    with server:
        Thread(target=server.serve_forever, name="forebay.status", daemon=True).start()
        try:
            yield server.update
        finally:
            server.shutdown()


def to_progress(status: ArchiveStatus) -> ArchiveProgress:
    """Convert the archive job's status to the form that it has in a Compaction resource's status."""
    queues = tuple(
        ArchiveQueueProgress(
            store=queue.store,
            queue=queue.queue,
            lag=queue.lag,
            last_commit=_time(queue.last_commit) if queue.last_commit else None,
            misfit_percent=queue.misfit_percent or None,
            fields_unread=tuple(shown(queue.omissions.get("fieldsUnread", {}))) or None,
            fields_discarded=tuple(shown(queue.omissions.get("fieldsDiscarded", {}))) or None,
            columns_empty=tuple(shown(queue.omissions.get("columnsEmpty", {}))) or None,
            gaps=len(queue.gaps) or None,
            missing_messages=sum(gap.messages for gap in queue.gaps) or None,
            last_gap=_time(queue.gaps[-1].found_at) if queue.gaps else None,
            error=queue.error[:MAX_ARCHIVE_ERROR] or None,
        )
        for queue in status.queues
    )
    return ArchiveProgress.of(queues, dict(status.totals), status.error[:MAX_ARCHIVE_ERROR] or None)


def _time(moment: datetime) -> str:
    return f"{moment.astimezone(UTC):%Y-%m-%dT%H:%M:%SZ}"


def _print_status(status: ArchiveStatus) -> None:
    sys.stdout.write(json.dumps({"status": to_progress(status).given()}) + "\n")
    sys.stdout.flush()


class _StatusServer(ThreadingHTTPServer):
    def __init__(self, address: Address) -> None:
        self.address_family = AF_INET6 if ":" in address.host else AF_INET
        self.progress = ArchiveProgress()
        self.registry = CollectorRegistry()
        self.registry.register(LoopCollector(lambda: archive_metrics("forebay_archive", (), {(): self.progress})))
        super().__init__(address, _StatusHandler)

    def server_bind(self) -> None:
        if self.address_family == AF_INET6:
            self.socket.setsockopt(IPPROTO_IPV6, IPV6_V6ONLY, 0)
        TCPServer.server_bind(self)  # HTTPServer would also wait for a reverse DNS lookup

    def update(self, status: ArchiveStatus) -> None:
        self.progress = to_progress(status)


class _StatusHandler(BaseHTTPRequestHandler):
    server: _StatusServer
    timeout = REQUEST_TIMEOUT

    def do_GET(self) -> None:
        if self.path == "/status":
            self._respond("application/json", json.dumps(self.server.progress.given()).encode())
        elif self.path == "/metrics":
            self._respond(CONTENT_TYPE_LATEST, generate_latest(self.server.registry))
        else:
            self.send_error(HTTPStatus.NOT_FOUND, explain="Request /status or /metrics")

    def log_message(self, *_: object) -> None:
        """Log nothing: the operator polls every few seconds."""

    def _respond(self, content_type: str, body: bytes) -> None:
        self.send_response(HTTPStatus.OK)
        self.send_header("Content-Type", content_type)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)
