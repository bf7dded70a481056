"""Debian's Mosquitto on a free loopback port."""

import hashlib
import os
import pwd
import subprocess
import tempfile
from base64 import b64encode
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import NamedTuple

from support.common.eventually import eventually
from support.common.ports import free_port
from support.common.prerequisites import missing
from support.common.processes import die_with_parent

PROGRAM = Path("/usr/sbin/mosquitto")


class Mosquitto(NamedTuple):
    port: int
    process: subprocess.Popen[bytes]
    configuration: Path

    @property
    def pid(self) -> int:
        return self.process.pid

    def stop(self) -> None:
        """Let it save its state, and exit."""
        self.process.terminate()
        self.process.wait()


def password_line(name: str, password: str) -> str:
    """Return a line in the default format of mosquitto_passwd 2.0, with a salt that depends only on the name."""
    salt = hashlib.sha256(name.encode()).digest()[:12]
    digest = hashlib.pbkdf2_hmac("sha512", password.encode(), salt, 101)
    return f"{name}:$7$101${b64encode(salt).decode()}${b64encode(digest).decode()}\n"


def _start(program: Path, directory: Path, port: int, settings: str) -> subprocess.Popen[bytes]:
    common = f"listener {port} 127.0.0.1\nuser {pwd.getpwuid(os.getuid()).pw_name}\nconnection_messages false\n"
    (directory / "conf").write_text(f"{common}{settings}\n")
    with (directory / "log").open("wb") as log:
        return subprocess.Popen([program, "-c", directory / "conf"], stderr=log, preexec_fn=die_with_parent)


@asynccontextmanager
async def run_mosquitto(settings: str = "allow_anonymous true", program: Path = PROGRAM) -> AsyncIterator[Mosquitto]:
    if not os.access(program, os.X_OK):
        missing("mosquitto is not installed")
    with (
        tempfile.TemporaryDirectory(prefix="mosquitto-") as name,
        _start(program, Path(name), port := free_port(), settings) as process,
    ):
        read_log = Path(name, "log").read_text
        try:
            await eventually(lambda: " running\n" in read_log() or process.poll() is not None)
            assert process.poll() is None, read_log()
            yield Mosquitto(port, process, Path(name, "conf"))
        finally:
            process.kill()
