"""`forebay import` of a retracker's forwarders.yml."""

import gzip
import json
import stat

import pytest

from forebay.api.manifests import read_files
from forebay.cli.errors import InputError
from forebay.cli.manifests.importers import import_files
from forebay.cli.options import Output
from support.common.environment import DATA

ANNOUNCER_FILE, FORWARDERS_FILE = "announcer.yaml", "forwarders.yaml"
ONE_FORWARDER = "- uri: http://t.example/announce?passkey=0123456789\n"


def imported(tmp_path, text, announcer="lan"):
    file, directory = tmp_path / "forwarders.yml", tmp_path / "made" / "here"
    file.write_text(text)
    import_files([file], directory, announcer, Output.TABLE)
    return directory


def sample(name):
    return (DATA / "inputs" / "forwarders" / name).read_text()


def test_imported_announcer_and_forwarder_files_are_owner_only(tmp_path, capsys):
    directory = imported(tmp_path, ONE_FORWARDER)
    assert sorted(path.name for path in directory.iterdir()) == [ANNOUNCER_FILE, FORWARDERS_FILE]
    assert [stat.S_IMODE(path.stat().st_mode) for path in directory.iterdir()] == [0o600, 0o600]
    printed = capsys.readouterr().out
    assert f"2 resources in {directory}" in printed
    assert "0123456789" not in printed


@pytest.mark.parametrize(
    ("name", "forwarders"),
    [("one-host.yml", 5), ("addresses.yml", 4), ("comments.yml", 0)],
    ids=["one host", "addresses", "comments alone"],
)
def test_imported_forwarder_manifests_are_valid(tmp_path, name, forwarders):
    directory = imported(tmp_path, sample(name), "edge")
    resources = read_files([directory]).resources
    assert [each.metadata.name for each in resources if each.kind == "Announcer"] == ["edge"]
    found = [each for each in resources if each.kind == "Forwarder"]
    assert len(found) == forwarders
    assert {each.spec.announcer_ref.name for each in found} <= {"edge"}


def test_forwarder_import_refuses_to_overwrite_existing_files(tmp_path):
    directory = imported(tmp_path, ONE_FORWARDER)
    before = (directory / FORWARDERS_FILE).read_text()
    (directory / ANNOUNCER_FILE).unlink()
    with pytest.raises(InputError, match=r"forwarders\.yaml already exists"):
        imported(tmp_path, ONE_FORWARDER)
    assert (directory / FORWARDERS_FILE).read_text() == before
    assert not (directory / ANNOUNCER_FILE).exists()


@pytest.mark.parametrize(
    ("content", "problem"),
    [(b"- uri: ftp://x.example/\n", "ftp is not supported"), (b"- uri: \xff\n", "not UTF-8")],
    ids=["no tracker", "no text"],
)
def test_invalid_tracker_url_is_reported_by_line_and_nothing_is_written(tmp_path, content, problem):
    file = tmp_path / "forwarders.yml"
    file.write_bytes(content)
    with pytest.raises(InputError, match=rf"forwarders\.yml:1: .*{problem}"):
        import_files([file], tmp_path / "made", "lan", Output.TABLE)
    assert not (tmp_path / "made").exists()


TRACKER_LIST = "udp://a.example:6969/announce\n\nwss://b.example/announce\n\nhttp://[2001:db8::1]:80/announce\n"


@pytest.mark.quick("\\n-utf-8")
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig"])
@pytest.mark.parametrize("newline", ["\n", "\r\n", "\r"])
def test_plain_tracker_list_is_imported_with_a_note_for_skipped_entries(tmp_path, capsys, encoding, newline):
    (tmp_path / "trackers.txt").write_text(TRACKER_LIST, encoding, newline=newline)
    import_files([tmp_path / "trackers.txt"], tmp_path / "out", "", Output.JSON)
    (note,) = json.loads(capsys.readouterr().out)["notes"]
    assert (note["place"], note["subject"]) == (f"{tmp_path}/trackers.txt:3", "wss://b.example")
    assert len(read_files([tmp_path / "out"]).resources) == 3


@pytest.mark.parametrize("name", ["0123", "089", "off", "1e3"])
def test_a_name_that_looks_like_another_type_is_read_back_as_text(tmp_path, name):
    imported(tmp_path, f"- uri: udp://a.example:1\n  name: {name}")
    assert read_files([tmp_path / "made" / "here"]).resources[1].metadata.name == name
    # kubectl reads more words as numbers than PyYAML does.
    assert f"name: '{name}'" in (tmp_path / "made" / "here" / FORWARDERS_FILE).read_text()


@pytest.mark.parametrize(
    ("content", "problem"),
    [
        (b"apiVersion: forebay.dev/v1alpha1\nkind: Forwarder\n", "is a manifest already"),
        (b"\n<!DOCTYPE html>\nudp://a.example:1", "is a web page"),
        (b"d8:announce17:udp://a.example:14:infod", "is a torrent"),
        (gzip.compress(TRACKER_LIST.encode(), mtime=0), "is compressed"),
        (TRACKER_LIST.encode("utf-16"), "is not UTF-8 text; save it as UTF-8"),
        (b"listen: :6969\nage: 180\n", "is not a list of trackers"),
    ],
    ids=range(6),
)
def test_import_error_identifies_the_type_of_an_unsuitable_file(tmp_path, content, problem):
    (tmp_path / "forwarders.yml").write_bytes(content)
    with pytest.raises(InputError, match=problem):
        import_files([tmp_path / "forwarders.yml"], tmp_path / "out", "", Output.TABLE)
    assert not (tmp_path / "out").exists()


@pytest.mark.parametrize(
    ("name", "text"), [("list", TRACKER_LIST), ("innfeed.conf", "peer west { ip-name: w.example }")]
)
def test_import_with_an_invalid_resource_name_writes_nothing(tmp_path, name, text):
    (tmp_path / name).write_text(text)
    with pytest.raises(InputError, match=r"metadata\.name"):
        import_files([tmp_path / name], tmp_path / "out", "Not Valid", Output.TABLE)
    assert not (tmp_path / "out").exists()


def test_import_keeps_the_default_number_of_workers_and_advises_more(tmp_path, capsys):
    announcer, _ = read_files([imported(tmp_path, ONE_FORWARDER)]).resources
    assert announcer.spec.forwarding.workers == 10
    assert "Set spec.forwarding.workers to 200 in announcer.yaml" in capsys.readouterr().out
