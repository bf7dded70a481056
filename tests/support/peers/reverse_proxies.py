"""Debian's nginx and HAProxy on a free loopback port, with the configurations of the manual."""

import os
import re
import socket
import subprocess
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import NamedTuple

from cryptography import x509

from forebay.runtime import Service
from forebay.runtime.grpc import heartbeats
from support.common.certificate_authority import CertificateAuthority
from support.common.eventually import eventually
from support.common.harness import Factory
from support.common.manual import BLOCK, DOCS
from support.common.ports import free_port
from support.common.prerequisites import missing
from support.common.processes import die_with_parent

PROXIES = ("nginx", "haproxy")
SHORT_HEARTBEAT_SECONDS = 0.1
TIMEOUTS = re.compile(r"(client_body_timeout|grpc_\w+_timeout|timeout client|timeout server) \w+")
TEMPORARY_PATHS = ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")


class ReverseProxy(NamedTuple):
    address: str
    tls: Path
    """A directory with which clients trust it."""


def with_short_heartbeats(factory: Factory) -> Service:
    """Create a service in a process of its own."""
    heartbeats.HEARTBEAT_SECONDS = SHORT_HEARTBEAT_SECONDS
    return factory()


def _configuration(name: str, directory: Path, port: int, upstream: str) -> str:
    blocks = BLOCK.findall((DOCS / "operations" / "proxies.md").read_text())
    [text] = [text for language, _, text in blocks if language == name]
    text = re.sub(r":?443", f"127.0.0.1:{port}", text).replace("127.0.0.1:7672", upstream)
    text = text.replace("/etc/forebay/proxy.pem", f'"{directory}/proxy.pem"')
    if name == "haproxy":
        return f"global\n    maxconn 100\n    nbthread 1\n{text}"
    paths = "".join(f"{each}_temp_path {each};" for each in TEMPORARY_PATHS)
    return f"daemon off; master_process off; pid pid; events {{}} http {{ access_log off; {paths} {text} }}"


def _start(program: Path, file: Path, log: Path) -> subprocess.Popen[bytes]:
    options = ["-p", file.parent, "-e", log, "-c", file] if program.name == "nginx" else ["-db", "-f", file]
    with log.open("ab") as output:
        return subprocess.Popen([program, *options], stderr=output, preexec_fn=die_with_parent)


def _is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@asynccontextmanager
async def run_proxy(
    name: str, directory: Path, upstream: str, *, timeouts: str = "", size_limit: str = ""
) -> AsyncIterator[ReverseProxy]:
    """Run a proxy for one address. `timeouts`, such as `3s`, replaces all those of the manual.

    `size_limit` is for nginx, whose default is `1m`.
    """
    program = Path("/usr/sbin", name)
    if not os.access(program, os.X_OK):
        missing(f"{name} is not installed")
    directory, port = directory / name, free_port()
    directory.mkdir()
    tls = CertificateAuthority().write(directory / "tls", "proxy", x509.DNSName("localhost"))
    (directory / "proxy.pem").write_bytes((tls / "tls.crt").read_bytes() + (tls / "tls.key").read_bytes())
    text = _configuration(name, directory, port, upstream)
    if timeouts:
        text = TIMEOUTS.sub(rf"\1 {timeouts}", text)
    if size_limit:
        text = text.replace("client_max_body_size 0;", f"client_max_body_size {size_limit};")
    file, log = directory / "conf", directory / "log"
    file.write_text(text)
    with _start(program, file, log) as process:
        try:
            await eventually(lambda: _is_listening(port) or process.poll() is not None)
            assert process.poll() is None, log.read_text()
            yield ReverseProxy(f"localhost:{port}", tls)
        finally:
            process.kill()
