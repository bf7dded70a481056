"""An import recognizes what an earlier release has imported into its directory."""

import json

import pytest

from compat.fixtures import extract
from compat.imported_directory import import_broker
from support.common.releases import releases_since

pytestmark = pytest.mark.parametrize("release", releases_since("0.7.0"))


@pytest.mark.quick("0.12.0")
def test_repeated_import_changes_nothing(tmp_path, capsys, release):
    extract(release, "import", tmp_path)
    import_broker(tmp_path)
    assert json.loads(capsys.readouterr().out)["changes"] == []


@pytest.mark.quick("false-kept-0.9.0")
@pytest.mark.parametrize(("created_store", "action"), [("true", "changed"), ("false", "kept")])
def test_shared_setting_changes_only_if_the_import_created_the_store(tmp_path, capsys, release, created_store, action):
    extract(release, "import", tmp_path)
    record = tmp_path / "manifests" / ".forebay-imports"
    record.write_text(record.read_text().replace('"created_store": true', f'"created_store": {created_store}'))
    import_broker(tmp_path, vhosts=[{"name": "shop"}, {"name": "/", "limits": {"max-queues": 3}}])
    assert {each["action"] for each in json.loads(capsys.readouterr().out)["changes"]} == {action}
