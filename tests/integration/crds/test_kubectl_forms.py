"""The manifest reader and kubectl, in a dry run on an API server, make the same resources of the same files."""

import json
from base64 import b64decode

import pytest

from forebay.api import ManifestError, read_files
from forebay.api.v1alpha1 import StoreQueue
from support.kube.access import KubectlError

pytestmark = pytest.mark.slow


def queue(name, spec="", metadata=""):
    head = f"apiVersion: forebay.dev/v1alpha1\nkind: StoreQueue\nmetadata:\n  name: {name}\n  {metadata}\n"
    return f"{head}spec:\n  storeRef: {{name: main}}\n  {spec}\n"


def json_queue(name, **spec):
    head = {"apiVersion": "forebay.dev/v1alpha1", "kind": "StoreQueue"}
    metadata = {"name": name, "labels": {"a": "b"}}
    return json.dumps({**head, "metadata": metadata, "spec": {"storeRef": {"name": "main"}, **spec}}, indent="\t")


ACCEPTED = {
    "helm.yaml": "---\n# Source: empty.yaml\n---\n".join(
        [
            queue("unset", "bindings:\n  durable:\n  ttl:", "annotations:\n  namespace:"),
            queue("empty-namespace", metadata='namespace: ""'),
            queue("million", "maxLength: 1e+06"),
            queue("float", "maxLength: 5.0"),
            queue("repeated-field", "maxLength: 1\n  maxLength: 2"),
            queue("repeated-label", metadata="labels: {a: b, a: b}"),
        ]
    ),
    "scalars.yml": "---\n".join(
        [
            queue("octal", "maxLength: 0100\n  deliveryLimit: 0o17"),
            queue("decimal", "maxLength: 089\n  durable: n"),
            queue("keys", metadata="labels: {5672: a, on: b, 0x10: c}"),
        ]
    ),
    "anchors.yaml": "---\n".join(
        [
            queue("alias", metadata="labels: &labels {a: b}\n  annotations: *labels"),
            queue("merge-first", "<<: [{maxLength: 1, ttl: 1s}, {ttl: 2s}]\n  maxLength: 3"),
            queue("merge-last", "maxLength: 3\n  <<: {maxLength: 1}"),
        ]
    ),
    "others.yaml": """\
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: tcp}, data: {5672: a, b: c, b: d}}
---
{apiVersion: v1, kind: List, items: []}
---
apiVersion: v1
kind: Secret
metadata: {name: app}
data:
  binary: /w==
  wrapped: |
    aHVu
    dGVy
""",
    "series.json": json_queue("first", bindings=["a/\U0001f600"]) + "\n" + json_queue("second", maxLength=1e6),
    "list.json": f'{{"apiVersion": "v1", "kind": "List", "items": [{json_queue("listed")}]}}',
}
REFUSED = {
    "kind": queue("a").replace("StoreQueue", "StoreQeue"),
    "group": queue("a").replace("forebay", "forbay"),
    "fraction": queue("a", "maxLength: 1.5"),
    "quoted": queue("a", 'maxLength: "1e+06"'),
    "item": queue("a", "bindings: [null]"),
}


def dry_run(apiserver, directory):
    # Validation on the client would download the schema of the whole API.
    return apiserver.admin.kubectl("apply", "--validate=false", "--dry-run=server", "-o", "json", "-f", directory)


def content(resource):
    return resource.metadata.namespace, resource.metadata.labels, resource.spec.model_dump()


def test_files_that_kubectl_accepts_yield_the_same_resources(apiserver, tmp_path):
    for name, text in ACCEPTED.items():
        (tmp_path / name).write_text(text)
    served = {
        (each["kind"], each["metadata"]["name"]): each for each in json.loads(dry_run(apiserver, tmp_path))["items"]
    }
    expected = {
        name: content(StoreQueue.model_validate(each)) for (kind, name), each in served.items() if kind == "StoreQueue"
    }
    manifests = read_files([tmp_path], partial=True)
    assert {each.metadata.name: content(each) for each in manifests.resources} == expected
    assert manifests.secrets["default/app"] == {
        "binary": "",
        "wrapped": b64decode(served["Secret", "app"]["data"]["wrapped"]).decode(),
    }


def test_files_that_kubectl_refuses_are_refused(apiserver, tmp_path):
    for name, text in REFUSED.items():
        (tmp_path / f"{name}.yaml").write_text(text.replace("name: a", f"name: bad-{name}"))
    with pytest.raises(KubectlError) as theirs:
        dry_run(apiserver, tmp_path)
    with pytest.raises(ManifestError) as ours:
        read_files([tmp_path], partial=True)
    for name in REFUSED:
        assert f"bad-{name}" in str(theirs.value) or f"{name}.yaml" in str(theirs.value)
        assert f"bad-{name}" in str(ours.value)
