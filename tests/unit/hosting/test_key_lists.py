"""Lists of device keys in manifest files, as editors and shells save them."""

import json
from base64 import b64encode

import pytest

from forebay.api import read_files
from forebay.api.device_keys import parse_key_file
from forebay.api.errors import ManifestError
from forebay.conduit.devices import admitted_devices
from forebay.hosting.documents import build_document
from forebay.hosting.revocations import read_stated
from forebay.runtime.config.narrowing import narrowed

KEYS = {"oven": "o" * 16, "kiln": "k" * 16}
LIST = "# Halle Süd\n" + "".join(f"{name}:{key}\n" for name, key in KEYS.items())


def source(key):
    return {"secretRef": {"name": "keys", "key": key}}


def write(path, key_list, shared=b"s" * 16, **spec):
    rule = {"name": "ovens", "keysFrom": source("ovens")}
    spec["authentication"] = {"keys": [{"id": 1, "keyFrom": source("shared")}], "devices": [rule]}
    node = {"apiVersion": "forebay.dev/v1alpha1", "kind": "ConduitNode", "metadata": {"name": "plant"}, "spec": spec}
    data = {"ovens": b64encode(key_list).decode(), "shared": b64encode(shared).decode()}
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "keys"}, "data": data}
    (path / "node.json").write_text(json.dumps(node))
    (path / "keys.json").write_text(json.dumps(secret))
    return [path]


def admitted(manifests, document):
    return {device.name: device.key.decode() for device in admitted_devices(manifests.resources[0], document)}


@pytest.mark.parametrize("line_end", ["\n", "\r\n", "\r"])
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig"])
def test_list_admits_its_devices_with_any_line_ends(tmp_path, encoding, line_end):
    manifests = read_files(write(tmp_path, LIST.replace("\n", line_end).encode(encoding)))
    assert admitted(manifests, build_document(manifests, 1)) == KEYS


@pytest.mark.parametrize("encoding", ["utf-16", "cp1252"])
def test_list_that_is_not_utf8_is_an_error_or_in_a_merge_a_warning(tmp_path, encoding):
    paths = write(tmp_path, LIST.encode(encoding))
    with pytest.raises(ManifestError, match=r"data\.ovens is not UTF-8 text; save it as UTF-8") as raised:
        read_files(paths)
    assert len(raised.value.problems) == 1
    [warning] = read_files([tmp_path / "keys.json"], partial=True).warnings
    assert "data.ovens counts as empty: it is not UTF-8 text; save it as UTF-8" in warning


@pytest.mark.parametrize(("encoding", "names"), [("utf-8", {"kiln"}), ("utf-16", set())])
def test_reload_of_invalid_files_admits_only_the_devices_of_a_readable_list(tmp_path, encoding, names):
    manifests = read_files(write(tmp_path, LIST.encode()))
    paths = write(tmp_path, LIST.replace("oven", "#").encode(encoding), lease="never")
    document = narrowed(build_document(manifests, 1), read_stated(paths), manifests.resources[0].identity)
    assert admitted(manifests, document).keys() == names


def test_list_in_utf16_without_a_mark_names_the_cause():
    lines, problems = parse_key_file(f"oven:{KEYS['oven']}".encode("utf-16-le").decode())
    assert (lines, problems) == ([], [(1, "it is not UTF-8 text; save the list as UTF-8")])


def test_shared_key_keeps_its_exact_bytes(tmp_path):
    shared = "\ufeff" + "s" * 16 + "\r\n"
    assert read_files(write(tmp_path, b"", shared.encode())).secrets["default/keys"]["shared"] == shared
