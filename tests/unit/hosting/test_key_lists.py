"""Lists of device keys in manifest files, as editors and shells save them."""

import json
from base64 import b64encode
from codecs import BOM_UTF16_BE

import pytest

from forebay.api import read_files
from forebay.api.errors import ManifestError
from forebay.conduit.devices import admitted_devices
from forebay.hosting.documents import build_document
from forebay.hosting.revocations import read_stated
from forebay.runtime.config.narrowing import narrowed

KEYS = {"oven": "o" * 16, "kiln": "k" * 16}
LIST = "# Halle Süd\n" + "".join(f"{name}:{key}\n" for name, key in KEYS.items())


def source(key):
    return {"secretRef": {"name": "keys", "key": key}}


def write(path, key_list, shared=b"s" * 16, shared_from="shared", **spec):
    rule = {"name": "ovens", "keysFrom": source("ovens")}
    spec["authentication"] = {"keys": [{"id": 1, "keyFrom": source(shared_from)}], "devices": [rule]}
    node = {"apiVersion": "forebay.dev/v1alpha1", "kind": "ConduitNode", "metadata": {"name": "plant"}, "spec": spec}
    data = {"ovens": b64encode(key_list).decode(), "shared": b64encode(shared).decode()}
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "keys"}, "data": data}
    (path / "node.json").write_text(json.dumps(node))
    (path / "keys.json").write_text(json.dumps(secret))
    return [path]


def admitted(manifests, document):
    return {device.name: device.key.decode() for device in admitted_devices(manifests.resources[0], document)}


@pytest.mark.parametrize("line_end", ["\n", "\r\n", "\r"])
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "cp1252", "utf-16", "utf-16-be"])
def test_list_admits_its_devices_in_any_encoding(tmp_path, encoding, line_end):
    mark = BOM_UTF16_BE if encoding == "utf-16-be" else b""
    manifests = read_files(write(tmp_path, mark + LIST.replace("\n", line_end).encode(encoding)))
    assert admitted(manifests, build_document(manifests, 1)) == KEYS


def test_invalid_byte_spoils_only_its_own_line(tmp_path):
    manifests = read_files(write(tmp_path, LIST.encode().replace(b"o\n", b"o\xe2\n")))
    assert admitted(manifests, build_document(manifests, 1)) == {"kiln": KEYS["kiln"]}


def test_reload_of_invalid_files_revokes_only_what_a_list_in_utf16_omits(tmp_path):
    manifests = read_files(write(tmp_path, LIST.encode()))
    running = build_document(manifests, 1)
    paths = write(tmp_path, LIST.replace("oven", "#").encode("utf-16"), lease="never")
    document = narrowed(running, read_stated(paths, [running]), manifests.resources[0].identity)
    assert admitted(manifests, document) == {"kiln": KEYS["kiln"]}


def test_shared_key_keeps_its_exact_bytes(tmp_path):
    shared = "\ufeff" + "s" * 16 + "\r\n"
    assert read_files(write(tmp_path, b"", shared.encode())).secrets["default/keys"]["shared"] == shared


@pytest.mark.parametrize("key", ["shared", "ovens"])
def test_value_that_is_used_as_a_shared_key_must_be_utf8(tmp_path, key):
    binary = ("s" * 16).encode("utf-16")
    with pytest.raises(ManifestError, match=f"data.{key} is not base64-encoded UTF-8"):
        read_files(write(tmp_path, binary, binary, shared_from=key))


def test_merged_list_in_utf16_is_read_beside_its_node_as_the_warning_says(tmp_path):
    paths = write(tmp_path, LIST.encode("utf-16"))
    [warning] = read_files([tmp_path / "keys.json"], partial=True).warnings
    assert "also pass its ConduitNode" in warning
    assert read_files(paths, partial=True).secrets["default/keys"]["ovens"] == LIST


def test_list_in_utf16_is_read_without_its_node_if_the_service_names_it(tmp_path):
    write(tmp_path, LIST.encode("utf-16"))
    manifests = read_files([tmp_path / "keys.json"], partial=True, lists=["default/keys/ovens"])
    assert (manifests.secrets["default/keys"]["ovens"], manifests.warnings) == (LIST, ())


def test_former_list_that_is_now_a_shared_key_must_be_utf8(tmp_path):
    paths = write(tmp_path, LIST.encode(), ("s" * 16).encode("utf-16"))
    with pytest.raises(ManifestError, match=r"data\.shared is not base64-encoded UTF-8"):
        read_files(paths, partial=True, lists=["default/keys/shared"])
