import json
import stat

import pytest

from forebay.api import read_files
from forebay.cli.errors import InputError
from forebay.cli.manifests.importers import import_files
from forebay.cli.options import Output

CONF = "peer p { username: u\n password: secret-word\n stdio-fdmax: 1 }\n"
FEEDS = "ME:::\np:*:Tm:innfeed!\ninnfeed!:!*:Tc,Wnm*:innfeed\n"


@pytest.fixture
def files(tmp_path):
    paths = []
    for name, text in (("innfeed.conf", CONF), ("newsfeeds", FEEDS)):
        paths.append(tmp_path / name)
        paths[-1].write_text(text)
    return paths


def test_importing_inn_configuration_writes_valid_manifests(files, tmp_path, capsys):
    import_files(files, tmp_path / "to", "inn", Output.TABLE)
    manifests = read_files([tmp_path / "to"])
    kinds = [resource.identity[0::2] for resource in manifests.resources]
    assert kinds == [("Spill", "main"), ("Outfeed", "inn"), ("Peerfeed", "p")]
    printed = capsys.readouterr().out
    assert "3 resources" in printed
    assert "stdio-fdmax" in printed
    assert "secret-word" not in printed


def test_imported_passwords_are_written_to_an_owner_only_secrets_file(files, tmp_path):
    import_files(files, tmp_path / "to", "inn", Output.JSON)
    secrets = tmp_path / "to" / "secrets.yaml"
    assert stat.S_IMODE(secrets.stat().st_mode) == 0o600
    assert "secret-word" in secrets.read_text()
    assert "secret-word" not in (tmp_path / "to" / "peers.yaml").read_text()


def test_import_json_output_lists_files_resources_and_notes(files, tmp_path, capsys):
    import_files(files, tmp_path / "to", "inn", Output.JSON)
    found = json.loads(capsys.readouterr().out)
    assert [file.rpartition("/")[2] for file in found["files"]] == ["outfeed.yaml", "peers.yaml", "secrets.yaml"]
    assert {"kind": "Peerfeed", "name": "p"} in found["resources"]
    note = found["notes"][0]
    assert (note["place"], note["subject"]) == (f"{files[0]}:3", "stdio-fdmax")


def test_import_refuses_to_overwrite_existing_files(files, tmp_path):
    (tmp_path / "to").mkdir()
    (tmp_path / "to" / "peers.yaml").write_text("mine")
    with pytest.raises(InputError, match="already exists"):
        import_files(files, tmp_path / "to", "inn", Output.TABLE)
    assert [file.name for file in (tmp_path / "to").iterdir()] == ["peers.yaml"]


def test_import_follows_include_directives(files, tmp_path, capsys):
    files[0].write_text("$INCLUDE more")
    (tmp_path / "more").write_text(CONF)
    import_files(files, tmp_path / "to", "inn", Output.JSON)
    assert {"kind": "Peerfeed", "name": "p"} in json.loads(capsys.readouterr().out)["resources"]


@pytest.mark.parametrize(
    ("name", "text", "problem"),
    [
        pytest.param("other", "nothing\n", "other has an unsupported format", id="unknown"),
        pytest.param(
            "innfeed.conf", "peer {", "innfeed.conf:1: expected KEY: VALUE, peer or group at 'peer'", id="faulty"
        ),
    ],
)
def test_import_reports_an_unsupported_or_malformed_file(tmp_path, name, text, problem):
    (tmp_path / name).write_text(text)
    with pytest.raises(InputError, match=problem):
        import_files([tmp_path / name], tmp_path / "to", "inn", Output.TABLE)
    assert not (tmp_path / "to").exists()


def test_import_reports_a_missing_included_file(files, tmp_path):
    files[0].write_text("$INCLUDE gone")
    with pytest.raises(InputError, match="gone"):
        import_files(files, tmp_path / "to", "inn", Output.TABLE)


def test_import_reads_files_whose_comments_are_not_utf8(files, tmp_path, capsys):
    files[0].write_bytes(b"# \xe9\npeer p { mystery: 1 }")
    import_files(files, tmp_path / "to", "inn", Output.TABLE)
    assert "mystery" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("start", "remedy"), [(' {"queues": [', "forebay migrate rabbitmq URL"), ("log", "Specify a configuration file")]
)
def test_the_remedy_for_too_large_a_file_depends_on_its_kind(tmp_path, start, remedy):
    (tmp_path / "large").write_text(start + " " * (16 << 20))
    with pytest.raises(InputError, match="larger than 16 MiB") as raised:
        import_files([tmp_path / "large"], tmp_path / "to", "", Output.TABLE)
    assert remedy in raised.value.remedy
