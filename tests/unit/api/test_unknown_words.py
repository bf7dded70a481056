"""Unknown `@` principals and roles are errors in files, and match nothing in a configuration that is already stored."""

import json

import pytest

from forebay.api import read_files
from forebay.api.access.policy import policy_of
from forebay.api.access.roles import ROLES
from forebay.api.errors import ManifestError
from forebay.api.manifests import read_object
from forebay.hosting.service_methods import allowed_methods
from forebay.runtime import ConfigDocument
from forebay.runtime.config.narrowing import StatedConfig, narrowed

SPECS = {
    "Outfeed": {"spillRef": {"name": "main"}},
    "Shovel": {"source": {"store": {"name": "a", "queue": "q"}}, "destination": {"store": {"name": "b"}}},
}
MISSPELLED = [{"principal": "@client"}, {"principal": "*", "methods": ["role/reader"]}]
TILL = "till.default.client.forebay"


def manifest(kind, access):
    spec = SPECS.get(kind, {}) | {"access": access, "clients": ["till"]}
    return {"apiVersion": "forebay.dev/v1alpha1", "kind": kind, "metadata": {"name": "main"}, "spec": spec}


def methods_of_till(store):
    return allowed_methods(policy_of(read_object(store, lenient=True).resource), "Store", TILL)


@pytest.mark.parametrize("kind", ROLES)
def test_file_with_an_unknown_principal_or_role_is_refused(tmp_path, kind):
    (tmp_path / "main.yaml").write_text(json.dumps(manifest(kind, MISSPELLED)))
    with pytest.raises(ManifestError) as caught:
        read_files([tmp_path], partial=True)
    assert "spec.access[0].principal: '@client' is unknown; use one of @clients, @forebay" in str(caught.value)
    roles = ", ".join(ROLES[kind])
    assert f"spec.access[1].methods[0]: 'role/reader' is unknown; use one of {roles}" in str(caught.value)


@pytest.mark.parametrize("kind", ROLES)
def test_known_words_are_accepted(kind):
    access = [{"principal": word, "methods": [*ROLES[kind]]} for word in ("@clients", "@forebay", "spiffe://a/@b")]
    assert read_object(manifest(kind, access)).violations == []


def test_role_of_another_kind_is_refused():
    [violation] = read_object(manifest("Shovel", [{"principal": "*", "methods": ["role/sender"]}])).violations
    assert str(violation).endswith("'role/sender' is unknown; use one of role/viewer")


def test_stored_rules_with_unknown_words_are_reported_and_admit_nobody():
    stored = manifest("Store", MISSPELLED)
    assert len(read_object(stored, lenient=True).warnings) == 2
    assert methods_of_till(stored) == []


@pytest.mark.parametrize("kept", [[], MISSPELLED], ids=["new mistake", "stored mistake"])
def test_revocation_takes_effect_beside_an_unknown_word(kept):
    running, identity = manifest("Store", [*kept, {"principal": TILL}]), ("Store", "default", "main")
    assert methods_of_till(running)
    stated = StatedConfig({identity: manifest("Store", MISSPELLED)}, {})
    [held] = narrowed(ConfigDocument(1, (running,)), stated, identity).manifests
    assert methods_of_till(held) == []
