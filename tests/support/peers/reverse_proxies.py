"""nginx, HAProxy, Traefik and Envoy on a free loopback port, with the configurations of the manual."""

import os
import re
import socket
import ssl
import subprocess
import tempfile
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import NamedTuple

from cryptography import x509

from forebay.common.grpc import heartbeats
from forebay.runtime import Service
from support.common.certificate_authority import CertificateAuthority
from support.common.environment import CACHE
from support.common.eventually import eventually
from support.common.harness import Factory
from support.common.manual import BLOCK, DOCS
from support.common.ports import free_port
from support.common.prerequisites import missing
from support.common.processes import die_with_parent

PROXIES = ("nginx", "haproxy")
INGRESSES = ("traefik", "envoy")
"""Only the extended tests have these."""
SHORT_HEARTBEAT_SECONDS = 0.1
TIMEOUTS = re.compile(r"(client_body_timeout|grpc_\w+_timeout|timeout client|timeout server|imeout:) \w+")
CALL_LIMIT = re.compile(r"^ *(timeout|transport): .*0s}*\n", re.MULTILINE)
TEMPORARY_PATHS = ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")


class ReverseProxy(NamedTuple):
    address: str
    tls: Path | None
    """A directory with which clients trust it."""


def with_short_heartbeats(factory: Factory) -> Service:
    """Create a service in a process of its own."""
    heartbeats.HEARTBEAT_SECONDS = SHORT_HEARTBEAT_SECONDS
    return factory()


def _files(name: str, directory: Path, port: int, upstream: str) -> dict[str, str]:
    """Return the manual's configuration by file name, for this directory and these addresses."""
    files = {}
    for language, title, text in BLOCK.findall((DOCS / "operations" / "proxies.md").read_text()):
        if language == name or title.startswith(name):
            files[title or "conf"] = text
    replacements = {
        "address: 0.0.0.0, port_value: 443": f"address: 127.0.0.1, port_value: {port}",
        "port_value: 7672": f"port_value: {upstream.rpartition(':')[2]}",
        "127.0.0.1:7672": upstream,
        ":443": f"127.0.0.1:{port}",
        "443": f"127.0.0.1:{port}",
        "/etc/forebay/proxy.pem": f'"{directory}/proxy.pem"',
        "/etc/forebay/traefik-routes.yaml": f'"{directory}/traefik-routes.yaml"',
    }
    pattern = re.compile("|".join(map(re.escape, replacements)))
    files = {file: pattern.sub(lambda found: replacements[found[0]], text) for file, text in files.items()}
    if name == "haproxy":
        files["conf"] = f"global\n    maxconn 100\n    nbthread 1\n{files['conf']}"
    elif name == "nginx":
        paths = "".join(f"{each}_temp_path {each};" for each in TEMPORARY_PATHS)
        http = f"access_log off; {paths} {files['conf']}"
        files["conf"] = f"daemon off; master_process off; pid pid; events {{}} http {{ {http} }}"
    elif name == "traefik":
        files["traefik.yaml"] += "global: {checkNewVersion: false, sendAnonymousUsage: false}\n"
    return files


def _start(program: Path, directory: Path, log: Path) -> subprocess.Popen[bytes]:
    options = {
        "nginx": ["-p", directory, "-e", log, "-c", directory / "conf"],
        "haproxy": ["-db", "-f", directory / "conf"],
        "traefik": [f"--configFile={directory}/traefik.yaml"],
        "envoy": ["--disable-hot-restart", "--concurrency", "1", "-c", directory / "envoy.yaml"],
    }[program.name]
    with log.open("ab") as output:
        return subprocess.Popen([program, *options], stdout=output, stderr=output, preexec_fn=die_with_parent)


def _is_ready(name: str, port: int, tls: Path) -> bool:
    context = ssl.create_default_context(cafile=tls / "ca.crt")
    with context.wrap_socket(socket.socket(), server_hostname="localhost") as probe:
        try:
            probe.connect(("127.0.0.1", port))
            if name == "traefik":  # It listens before it has read its routes.
                probe.sendall(b"GET / HTTP/1.0\r\n\r\n")
                return b" 404 " not in probe.recv(20)
        except OSError:
            return False
    return True


@asynccontextmanager
async def run_proxy(
    name: str,
    directory: Path,
    upstream: str,
    *,
    timeouts: str = "",
    size_limit: str = "",
    has_default_limit: bool = False,
) -> AsyncIterator[ReverseProxy]:
    """Run a proxy for one address. `timeouts`, such as `3s`, replaces all those of the manual.

    `size_limit` is for nginx, whose default is `1m`. `has_default_limit` omits the timeout of Traefik or Envoy.
    """
    program = CACHE / name / "bin" / name if name in INGRESSES else Path("/usr/sbin", name)
    if not os.access(program, os.X_OK):
        missing(f"{name} is not installed")
    directory, port = Path(tempfile.mkdtemp(prefix=name, dir=directory)), free_port()
    tls = CertificateAuthority().write(directory / "tls", "proxy", x509.DNSName("localhost"))
    (directory / "proxy.pem").write_bytes((tls / "tls.crt").read_bytes() + (tls / "tls.key").read_bytes())
    for file, original in _files(name, directory, port, upstream).items():
        text = TIMEOUTS.sub(rf"\1 {timeouts}", original) if timeouts else original
        if size_limit:
            text = text.replace("client_max_body_size 0;", f"client_max_body_size {size_limit};")
        if has_default_limit:
            text = CALL_LIMIT.sub("", text)
        (directory / file).write_text(text)
    log = directory / "log"
    with _start(program, directory, log) as process:
        try:
            await eventually(lambda: _is_ready(name, port, tls) or process.poll() is not None)
            assert process.poll() is None, log.read_text()
            yield ReverseProxy(f"localhost:{port}", tls)
        finally:
            process.kill()
