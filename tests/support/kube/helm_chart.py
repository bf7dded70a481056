"""Helpers that locate the chart and render it with Helm."""

import atexit
import io
import json
import os
import shutil
import subprocess
import tarfile
from collections.abc import Mapping, Sequence
from functools import cache
from pathlib import Path
from tempfile import mkdtemp
from typing import Any

from support.common.archives import extract_all
from support.common.environment import CHECKOUT
from support.common.releases import commit_of
from support.common.yaml_text import load_yaml_documents
from support.kube.access import program

CHART = CHECKOUT / "charts" / "forebay"
KUBERNETES = "1.30.0"
"""The oldest version that the chart supports."""
MONITORING = "monitoring.coreos.com/v1/ServiceMonitor"
"""The API version passed to Helm to simulate a cluster with the Prometheus CRDs."""

Values = Mapping[str, Any]
Body = dict[str, Any]


class HelmError(AssertionError):
    """Helm failed; the message is what it printed."""


def helm(
    *arguments: object, stdin: str = "", environment: Mapping[str, str] | None = None, executable: Path | None = None
) -> str:
    """Run Helm and return its output. Raises `HelmError`."""
    executable = str(executable) if executable else program("helm")
    assert executable, "needs helm"
    command = [executable, *map(str, arguments)]
    environment = {**(environment or os.environ), "GOGC": "400"}
    done = subprocess.run(
        command, input=stdin, capture_output=True, text=True, timeout=360, check=False, env=environment
    )
    if done.returncode:
        raise HelmError(f"{' '.join(command)}: {done.stderr.strip() or done.stdout.strip()}")
    return done.stdout


@cache
def chart_without_schemas() -> Path:
    """Return a copy of the chart whose CRDs have only their names. Helm would spend most of its time on the rest."""
    directory = mkdtemp()
    atexit.register(shutil.rmtree, directory)
    chart = shutil.copytree(CHART, Path(directory, CHART.name))
    for path in chart.glob("files/crds/*.yaml"):
        text = path.read_text()
        path.write_text(text[: text.index("\n  versions:\n")])
    return chart


def chart_of(release: str, directory: Path) -> Path:
    """Extract the chart of a released version, or of any commit, below `directory`."""
    content = subprocess.check_output(["git", "-C", CHECKOUT, "archive", commit_of(release), "charts/forebay"])
    with tarfile.open(fileobj=io.BytesIO(content)) as archive:
        extract_all(archive, directory)
    return directory / "charts" / "forebay"


def render(
    values: Values | None = None,
    *,
    name: str = "it",
    namespace: str = "system",
    apis: Sequence[str] = (),
    crds: bool = False,
) -> list[Body]:
    """Return the objects of a release, hooks too, in Helm's order. The CRDs take most of the time, so ask for them."""
    known = [f"--api-versions={api}" for api in apis]
    options = ["--kube-version", KUBERNETES, "--namespace", namespace, "--values", "-", *known]
    if not crds:
        options.append("--set=crds.enabled=false")
    text = helm("template", name, CHART if crds else chart_without_schemas(), *options, stdin=json.dumps(values or {}))
    return load_yaml_documents(text)


def of_kind(bodies: Sequence[Body], kind: str) -> list[Body]:
    """Return the objects of a kind."""
    return [body for body in bodies if body["kind"] == kind]


def only(bodies: Sequence[Body], kind: str) -> Body:
    """Return the only object of a kind."""
    (body,) = of_kind(bodies, kind)
    return body
