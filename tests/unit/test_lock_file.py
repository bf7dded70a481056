"""The lock file installs on each supported Python, on Linux and macOS, with both processors."""

import tomllib
from functools import cache

import pytest
from packaging.markers import Marker
from packaging.tags import compatible_tags, cpython_tags, mac_platforms, parse_tag

from support.common.environment import CHECKOUT

CLASSIFIERS = tomllib.loads((CHECKOUT / "pyproject.toml").read_text())["project"]["classifiers"]
MINORS = [int(each.rpartition(".")[2]) for each in CLASSIFIERS if "Python :: 3." in each]
PLATFORMS = [("Linux", "x86_64"), ("Linux", "aarch64"), ("Darwin", "x86_64"), ("Darwin", "arm64")]
GLIBC_MINOR, MACOS = 36, (15, 0)


@cache
def locked():
    """Return the entries of the lock file by name and version. The version None stands for the only one."""
    packages = tomllib.loads((CHECKOUT / "uv.lock").read_text())["package"]
    return {(each["name"], version): each for each in packages for version in (each["version"], None)}


def installed(wanted, minor, system, machine):
    """Return the entries of these dependencies and of theirs, by name."""
    environment = {"python_full_version": f"3.{minor}.0", "python_version": f"3.{minor}"}
    environment |= {"sys_platform": system.lower(), "platform_system": system, "platform_machine": machine}
    found, pending = {}, list(wanted)
    while pending:
        dependency = pending.pop()
        if "marker" in dependency and not Marker(dependency["marker"]).evaluate(environment):
            continue
        package = locked()[dependency["name"], dependency.get("version")]
        if package["name"] not in found:
            pending += package.get("dependencies", [])
        for extra in dependency.get("extra", []):
            pending += package["optional-dependencies"][extra]
        found[package["name"]] = package
    del found["forebay"]
    return found


def usable_tags(minor, system, machine):
    if system == "Darwin":
        platforms = list(mac_platforms(MACOS, machine))
    else:
        standards = ["1", "2010", "2014", *(f"_2_{each}" for each in range(GLIBC_MINOR + 1))]
        platforms = [f"manylinux{each}_{machine}" for each in standards]
    name = f"cp3{minor}"
    return {*cpython_tags((3, minor), [name], platforms), *compatible_tags((3, minor), name, platforms)}


def has_wheel(package, tags):
    names = (each["url"].removesuffix(".whl") for each in package.get("wheels", []))
    return any(parse_tag("-".join(name.split("-")[-3:])) & tags for name in names)


@pytest.mark.quick("15-Linux-aarch64")
@pytest.mark.parametrize(("system", "machine"), PLATFORMS)
@pytest.mark.parametrize("minor", MINORS)
def test_only_the_documented_packages_are_built_from_source(minor, system, machine):
    documented = {
        "pyspark": True,  # It needs no compiler.
        "cryptography": (system, machine) == ("Darwin", "x86_64"),
    }
    packages = installed([{"name": "forebay", "extra": ["dev"]}], minor, system, machine)
    tags = usable_tags(minor, system, machine)
    built = {name for name, package in packages.items() if not has_wheel(package, tags)}
    assert built == {name for name, applies in documented.items() if applies}
    assert all("sdist" in packages[name] for name in built)


def test_dev_extra_includes_what_the_demo_needs():
    environment = MINORS[-1], *PLATFORMS[0]
    demo = installed([{"name": "forebay"}, *locked()["forebay", None]["dev-dependencies"]["demo"]], *environment)
    assert demo.keys() < installed([{"name": "forebay", "extra": ["dev"]}], *environment).keys()


def test_ci_and_both_images_run_the_newest_supported_python():
    newest = f"3.{MINORS[-1]}"
    assert (CHECKOUT / ".python-version").read_text().strip() == newest
    assert f"python:{newest}-slim" in (CHECKOUT / "Containerfile").read_text()
    assert f"SPARK_PYTHON={newest}" in (CHECKOUT / "Containerfile").read_text()
