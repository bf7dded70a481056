"""The requirements and the lock file."""

import re
import tomllib

from packaging.requirements import Requirement

from forebay.runtime.grpc.accepts import SUPPORTED_RELEASES
from support.common.environment import CHECKOUT


def test_package_admits_exactly_the_supported_releases_of_grpcio():
    dependencies = tomllib.loads((CHECKOUT / "pyproject.toml").read_text())["project"]["dependencies"]
    [admitted] = (each.specifier for each in map(Requirement, dependencies) if each.name == "grpcio")
    releases = [f"{major}.{minor}" for major in (1, 2) for minor in range(200)]
    assert tuple(each for each in releases if f"{each}.99" in admitted) == SUPPORTED_RELEASES


def test_lock_file_names_only_the_public_index():
    sources = re.findall(r'(?:registry|url|path) = "((?:\w+://)?[^/"]*)', (CHECKOUT / "uv.lock").read_text())
    assert set(sources) == {"https://pypi.org", "https://files.pythonhosted.org"}
