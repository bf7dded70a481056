"""The hosted workflows are valid, and `make release` publishes a chart that names the images that it pushed."""

import shutil
import socket
import subprocess
import sys

import pytest
import yaml

from support.common.environment import CACHE, CHECKOUT, VERSION
from support.common.eventually import eventually
from support.common.ports import free_port
from support.common.prerequisites import missing
from support.common.processes import Running
from support.kube.access import program
from support.kube.helm_chart import helm

INSTALL = "run tests/support/peers/scripts/install.sh"


def run(*command):
    return subprocess.run(command, cwd=CHECKOUT, capture_output=True, text=True, check=False)


def release(*variables, builder="docker"):
    """Only print the image commands: `make cluster-images` runs the builds."""
    defaults = f"VENV={sys.prefix}", f"BUILDER=echo {builder}"
    return run("make", "--silent", "--old-file=venv", "release", *defaults, *variables)


@pytest.fixture
async def registry(tmp_path):
    if not (shutil.which("docker-registry") and program("helm")):
        missing(INSTALL)
    port, config = free_port(), tmp_path / "registry.yaml"
    address = f"127.0.0.1:{port}"
    config.write_text(yaml.safe_dump({"version": 0.1, "storage": {"inmemory": {}}, "http": {"addr": address}}))

    def is_listening():
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    process = Running(["docker-registry", "serve", config], tmp_path / "registry.log")
    try:
        await eventually(is_listening)
        yield address
    finally:
        process.kill()


def test_workflows_pass_actionlint():
    actionlint = shutil.which(CACHE / "actionlint/bin/actionlint") or missing(INSTALL)
    done = run(actionlint, *CHECKOUT.glob(".github/workflows/*"))
    assert done.returncode == 0, done.stdout + done.stderr


async def test_release_builds_the_wheels_and_pushes_a_chart_that_names_its_images(registry, tmp_path):
    options = (f"DIST={tmp_path}", f"HELM={program('helm')}", "HELM_PUSH_FLAGS=--plain-http")
    done = release(f"TAG=v{VERSION}", f"REGISTRY={registry}/Team", *options)
    assert done.returncode == 0, done.stderr
    wheels = {path.name.partition(f"-{VERSION}-")[0] for path in tmp_path.glob("*.whl")}
    assert wheels == {"forebay", "forebay_client", "forebay_spark"}
    chart = f"oci://{registry}/team/charts/forebay"
    values = yaml.safe_load(helm("show", "values", chart, "--version", VERSION, "--plain-http"))
    for name, image in {"forebay": values["image"], "forebay-spark": values["spark"]["image"]}.items():
        assert image["repository"] == f"{registry}/team/{name}"
        assert f"--push -t {image['repository']}:{VERSION} " in done.stdout


@pytest.mark.parametrize("builder", ["docker", "podman"])
def test_release_builds_for_both_processors_and_with_the_s3_libraries(builder):
    done = release(f"TAG=v{VERSION}", "REGISTRY=registry.example", "HELM=true", "--old-file=dist", builder=builder)
    service, spark = done.stdout.splitlines()[:2]
    assert all("build --platform linux/amd64,linux/arm64 " in line for line in (service, spark))
    assert "--target service " in service
    assert "--target spark --build-arg S3=true " in spark
    assert f"registry.example/forebay-spark:{VERSION}" in done.stdout


@pytest.mark.parametrize("builder", ["docker", "podman"])
@pytest.mark.parametrize("target", ["service", "spark"])
def test_release_pushes_nothing_if_an_image_cannot_be_built(builder, target, tmp_path):
    fake = tmp_path / builder
    fake.write_text(f'#!/bin/sh\necho "$*"\ncase "$*" in *"--target {target} "*) exit 1 ;; esac\n')
    fake.chmod(0o755)
    done = release(f"TAG=v{VERSION}", "REGISTRY=registry.example", f"BUILDER={fake}", "HELM=echo", "--old-file=dist")
    assert done.returncode
    assert f"--target {target} " in done.stdout
    assert not {"push", "--push"} & set(done.stdout.split())


def test_build_commands_in_the_containerfile_name_that_file():
    commands = [line for line in (CHECKOUT / "Containerfile").read_text().splitlines() if "docker build" in line]
    assert commands
    assert all(" -f Containerfile " in command for command in commands)


def test_ignore_list_has_the_name_that_every_builder_reads():
    assert (CHECKOUT / ".dockerignore").exists()
    assert not (CHECKOUT / ".containerignore").exists(), "Podman would prefer it"


@pytest.mark.parametrize("processor", ["x86_64", "aarch64"])
def test_dependencies_of_the_images_need_no_compiler(processor, tmp_path):
    done = run(
        *(
            "env",
            f"UV_PROJECT_ENVIRONMENT={tmp_path / 'venv'}",
            f"{sys.prefix}/bin/uv",
            "sync",
            "--frozen",
            "--dry-run",
        ),
        *("--no-build", f"--python={sys.executable}", f"--python-platform={processor}-manylinux_2_35"),
        *("--extra=aws", "--extra=operator", "--extra=spark", "--no-install-project", "--no-install-package=pyspark"),
    )
    assert done.returncode == 0, done.stderr
    assert "+ deltalake" in done.stderr


@pytest.mark.parametrize(("tag", "problem"), [("v0.0.1", f"use v{VERSION}"), (f"v{VERSION}", "REGISTRY is not set")])
def test_release_with_a_wrong_tag_or_no_registry_builds_nothing(tag, problem, tmp_path):
    done = release(f"TAG={tag}", f"DIST={tmp_path}", "HELM=false")
    assert done.returncode
    assert problem in done.stderr
    assert not list(tmp_path.iterdir())
