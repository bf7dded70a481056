"""Runs each suite against the broker on the standard ports, and collects the outcomes of its tests."""

import asyncio
import os
import shutil
import subprocess
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from xml.etree import ElementTree as ET

from conformance.brokers import AUTHORITY, URL
from conformance.exceptions import EXCEPTIONS
from support.common.certificate_authority import CertificateAuthority
from support.common.environment import CACHE
from support.common.processes import die_with_parent
from support.peers.valkey import run_valkey

HERE, INSTALLED = Path(__file__).parent, CACHE / "conformance"
NO_RERUNS = "--force-reruns=0"
"""Overrides a suite's own retries. The suites that CI runs get none."""


@dataclass
class Run:
    """One run of a suite."""

    suite: str
    directory: Path
    only: str
    """If set, only the tests with this text in their name run."""
    passed: int = 0
    failed: dict[str, str] = field(default_factory=dict)
    """The output of each failed test."""
    not_run: dict[str, str] = field(default_factory=dict)
    """The reason for each test that the suite itself left out."""
    repeated: list[str] = field(default_factory=list)

    @property
    def installed(self) -> Path:
        return INSTALLED / self.suite

    @property
    def exceptions(self) -> dict[str, str]:
        return EXCEPTIONS.get(self.suite, {})

    async def execute(self, *command: object, environment: Mapping[str, str] | None = None) -> tuple[int, str]:
        """Run a program, and return its exit status and output. It inherits no variable that could name a broker."""
        # A pipe would stay open as long as any worker that the suite leaves behind.
        log = self.directory / "output"
        with log.open("wb") as output:
            process = await asyncio.create_subprocess_exec(
                *map(str, command),
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                cwd=self.installed,
                env={"PATH": os.environ["PATH"], "LANG": "C.UTF-8", "AMQP_URL": URL, **(environment or {})},
                preexec_fn=die_with_parent,
            )
        return await process.wait(), log.read_text(errors="replace")

    async def pytest(self, *arguments: str, **environment: str) -> None:
        report = self.directory / "report.xml"
        options = ["-v", "--tb=short", "--timeout=300", "-o", "log_cli=false", f"--junitxml={report}", "-k", self.only]
        options += [f"--deselect={name}" for name in self.exceptions]
        python = INSTALLED / "venv/bin/python"
        status, output = await self.execute(python, "-m", "pytest", *options, *arguments, environment=environment)
        cases = ET.parse(report).iter("testcase") if report.exists() else ()  # noqa: S314
        for name, case in {f"{case.get('classname')}.{case.get('name')}": case for case in cases}.items():
            if problems := case.findall("failure") + case.findall("error"):
                self.failed[name] = problems[0].text or ""
            elif (skipped := case.find("skipped")) is not None:
                self.not_run[name] = skipped.get("message") or "expected to fail"
            else:
                self.passed += 1
        self.repeated = [line.partition(" RERUN")[0] for line in output.splitlines() if " RERUN" in line]
        if status and not self.failed:
            self.failed["pytest"] = output

    async def application(self, *command: object, **environment: str) -> None:
        """Run a program that prints `ok NAME` for each check, and fails if any check does."""
        status, output = await self.execute("timeout", 300, *command, environment=environment)
        self.passed = sum(line.startswith("ok ") for line in output.splitlines())
        if status:
            self.failed["application"] = output


async def amqp091_go(run: Run) -> None:
    """Run each test in its own process, so that a panic or a timeout fails only that test."""
    program = run.installed / "tests"
    _, listed = await run.execute(program, "-test.list", "^Test")
    for name in listed.split():
        if name in run.exceptions or run.only not in name:
            continue
        status, output = await run.execute(program, "-test.v", "-test.timeout=120s", f"-test.run=^{name}$")
        if status:
            run.failed[name] = output
        elif f"--- SKIP: {name} " in output:
            run.not_run[name] = output.splitlines()[1].strip()
        else:
            run.passed += 1


async def kombu(run: Run) -> None:
    await run.pytest(NO_RERUNS, "t/integration/test_py_amqp.py")


async def py_amqp(run: Run) -> None:
    # The source distribution lacks the certificates of the project's broker image.
    certificates = run.installed / "t/certs"
    certificates.mkdir(exist_ok=True)
    (certificates / "ca_certificate.pem").write_bytes(AUTHORITY.pem)
    for suffix, authority in {"": AUTHORITY, "_broken": CertificateAuthority("unknown")}.items():
        certificate, key = authority.issue("client")
        (certificates / f"client_certificate{suffix}.pem").write_bytes(certificate)
        (certificates / f"client_key{suffix}.pem").write_bytes(key)
    await run.pytest(NO_RERUNS, "t/integration/test_rmq.py")


async def aio_pika(run: Run) -> None:
    shutil.copy(HERE / "docker_client.py", run.installed / "tests")
    await run.pytest("tests")


async def celery(run: Run) -> None:
    files = [f"t/integration/test_{name}.py" for name in ("tasks", "inspect", "canvas")]
    async with run_valkey() as results:
        backend = {"TEST_BACKEND": results.url, "REDIS_HOST": "127.0.0.1", "REDIS_PORT": str(results.port)}
        await run.pytest("-p", "celery.contrib.pytest", *files, **backend)


async def amqplib(run: Run) -> None:
    await run.application("node", HERE / "amqplib/application.js", NODE_PATH=f"{run.installed}/node_modules")


async def spring(run: Run) -> None:
    jars = ":".join(map(str, run.installed.glob("*.jar")))
    await run.application("java", "-XX:TieredStopAtLevel=1", "-cp", jars, HERE / "spring/Application.java")


SUITES = {
    suite.__name__.replace("_", "-"): suite for suite in (amqp091_go, kombu, py_amqp, aio_pika, celery, amqplib, spring)
}
