"""The changelog's script clears the former defaults that the CRDs of 0.11.0 have stored in resources."""

import os
import re
import subprocess
from pathlib import Path
from textwrap import dedent

import pytest

from integration.crds.admission import admission
from support.common.environment import CHECKOUT
from support.common.eventually import eventually
from support.common.releases import commit_of
from support.common.risky_manifests import backup, manifest, queue
from support.kube.access import program
from support.kube.apiserver import install_crds

pytestmark = pytest.mark.slow

FORMER_DEFAULTS = {
    "storequeues": {"overflow": "DropHead", "alwaysPersistent": False},
    "stores": {"minInSyncReplicas": 1, "mqtt.keepRefusedMessages": False},
    "spills": {"durability": "everysec", "managed.storage": "8GiB"},
    "scheduledbackups": {"exclusive": False},
}
MANIFESTS = [
    queue("omitted", maxLength=5),
    queue("stated", maxLength=5, overflow="DropHead", alwaysPersistent=False),
    queue("other", maxLength=5, overflow="RejectPublish", alwaysPersistent=True),
    manifest("Store", "omitted", mirrors=2),
    manifest("Store", "stated", mirrors=2, minInSyncReplicas=1, mqtt={"keepRefusedMessages": False}),
    manifest("Store", "other", mirrors=2, minInSyncReplicas=2, mqtt={"keepRefusedMessages": True}),
    manifest("Spill", "omitted", managed={}),
    manifest("Spill", "stated", managed={"storage": "8GiB"}, durability="everysec"),
    manifest("Spill", "other", managed={"storage": "9GiB"}, durability="always"),
    *(
        backup(**spec) | {"metadata": {"name": name}}
        for name, spec in {"omitted": {}, "stated": {"exclusive": False}, "other": {"exclusive": True}}.items()
    ),
]


def run_changelog_script(apiserver):
    blocks = re.findall(r"^ *```sh\n(.*?)^ *```", (CHECKOUT / "CHANGELOG.md").read_text(), re.MULTILINE | re.DOTALL)
    (script,) = (block for block in blocks if "clear_default()" in block)
    path = f"{Path(program('kubectl')).parent}{os.pathsep}{os.environ['PATH']}"
    environment = {"PATH": path, "HOME": str(apiserver.directory), "KUBECONFIG": str(apiserver.kubeconfig)}
    subprocess.run(["sh", "-eu", "-c", dedent(script)], env=environment, check=True)


def install_released_crd(apiserver, plural, directory):
    name = f"{plural}.forebay.dev.yaml"
    source = f"{commit_of('0.11.0')}:charts/forebay/files/crds/{name}"
    (directory / name).write_bytes(subprocess.check_output(["git", "show", source], cwd=CHECKOUT))
    install_crds(apiserver.kubeconfig, directory / name)


def changed_fields(resources):
    """Return the values that resources have for the fields of `FORMER_DEFAULTS`, by resource name."""
    found = {}
    for resource in resources:
        values = found.setdefault(resource["metadata"]["name"], {})
        for field in FORMER_DEFAULTS[f"{resource['kind'].lower()}s"]:
            value = resource["spec"]
            for part in field.split("."):
                value = (value or {}).get(part)
            if value is not None:
                values[field] = value
    return found


async def test_script_and_another_apply_leave_only_the_stated_values(apiserver, server, tmp_path):
    def stored():
        kinds = ",".join(FORMER_DEFAULTS)
        return [changed_fields(apiserver.admin.get(kinds, "-n", namespace)["items"]) for namespace in namespaces]

    def filled_in():
        return changed_fields(server.dry_run(each)[0] for each in MANIFESTS)["omitted"]

    def apply():
        apiserver.admin.apply(*MANIFESTS, namespace=namespaces[0])
        for each in MANIFESTS:
            assert not server_side.apply(each)

    namespaces = [apiserver.namespace("client-side"), apiserver.namespace("server-side")]
    former = {field: value for fields in FORMER_DEFAULTS.values() for field, value in fields.items()}
    stated = changed_fields(MANIFESTS)
    with admission(apiserver.admin, namespaces[1]) as server_side:
        try:
            for plural in FORMER_DEFAULTS:
                install_released_crd(apiserver, plural, tmp_path)
            await eventually(lambda: filled_in() == former)
            apply()
        finally:
            for plural in FORMER_DEFAULTS:
                apiserver.install_resources(f"{plural}.forebay.dev")
        await eventually(lambda: filled_in() == {})
        apply()
        assert stored() == [stated | {"omitted": former}] * 2

        run_changelog_script(apiserver)
        assert stored() == [stated | {"stated": {}}] * 2
        apply()
        assert stored() == [stated] * 2
