"""Invalid manifests are rejected on apply with a message that names the field and the fix."""

import json

import pytest

from support.common.invalid_manifests import DIRECTORY, INVALID_MANIFESTS
from support.common.yaml_text import load_yaml
from support.kube.access import KubectlError

pytestmark = pytest.mark.slow


def refusal(apiserver, *arguments, **options):
    with pytest.raises(KubectlError) as caught:
        apiserver.admin.kubectl(*arguments, **options)
    return str(caught.value)


@pytest.mark.parametrize(
    ("name", "field", "remedy"), [(name, *words) for name, words in INVALID_MANIFESTS.items()], ids=INVALID_MANIFESTS
)
def test_invalid_manifest_is_rejected_with_the_field_and_a_suggested_fix(server, name, field, remedy):
    message = server.refusal(load_yaml((DIRECTORY / f"{name}.yaml").read_text()))
    assert f"{field}: " in message or f"{field}[1]: " in message
    assert remedy in message


def test_validation_error_is_reported_only_once(apiserver):
    message = refusal(apiserver, "apply", "-f", DIRECTORY / "peerfeed-host-with-port.yaml")
    assert message.count("spec.") == 1


def test_validation_error_does_not_reveal_a_url_password(apiserver):
    assert "hunter2" not in refusal(apiserver, "apply", "-f", DIRECTORY / "spill-password-in-url.yaml")


def test_unknown_field_is_rejected_and_named_in_the_error(apiserver):
    head = {"apiVersion": "forebay.dev/v1alpha1", "kind": "Spill", "metadata": {"name": "a"}}
    manifest = json.dumps({**head, "spec": {"managed": {"size": "1GiB"}}})
    assert 'unknown field "spec.managed.size"' in refusal(apiserver, "apply", "-f", "-", stdin=manifest)
