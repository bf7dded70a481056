"""A retracker's forwarders.yml as manifests."""

import re

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.announcer.errors import ForwardersFileError
from forebay.api.v1alpha1.metadata import LABEL
from forebay.migration.retracker import MAX_ENTRIES, lists_trackers, read_forwarders
from support.common.environment import DATA


def read(text):
    return read_forwarders([("list", text)], "tracker")


def specs(text):
    return [manifest["spec"] for manifest in read(text).manifests]


def names(text):
    return [manifest["metadata"]["name"] for manifest in read(text).manifests]


def test_entry_with_all_keys_becomes_a_forwarder_manifest():
    text = "- {uri: 'http://10.0.0.1:8080/announce?pk=1', name: Mine, ip: 203.0.113.42, host: retracker.local}"
    assert read(text).manifests == [
        {
            "apiVersion": "forebay.dev/v1alpha1",
            "kind": "Forwarder",
            "metadata": {"name": "mine"},
            "spec": {
                "announcerRef": {"name": "tracker"},
                "url": "http://10.0.0.1:8080/announce?pk=1",
                "hostHeader": "retracker.local",
                "externalIp": "203.0.113.42",
            },
        }
    ]


def test_empty_entry_keys_are_omitted_from_the_spec():
    assert specs("- uri: udp://tracker.example:6969/announce\n  name:\n  ip: ''") == [
        {"announcerRef": {"name": "tracker"}, "url": "udp://tracker.example:6969/announce"}
    ]


@pytest.mark.parametrize("text", ["", "\n", "# - uri: http://x.example/", "---\n", "[]"])
def test_empty_forwarders_file_yields_no_manifests(text):
    assert read(text).manifests == []


def test_same_uri_with_a_different_ip_name_or_host_is_a_separate_forwarder():
    text = "\n".join(
        f"- {{uri: http://t.example/announce{more}}}"
        for more in ("", ", ip: 10.0.0.15", ", name: b", ", host: c.example")
    )
    assert names(text) == ["t.example", "t.example-2", "b", "t.example-3"]


def test_duplicate_entries_yield_one_forwarder():
    assert names("- uri: http://t.example/a\n- uri: http://t.example/a") == ["t.example"]


def test_two_uris_on_one_host_get_distinct_names():
    assert names("- uri: http://t.example/a\n- uri: http://t.example/b") == ["t.example", "t.example-2"]


def test_generated_name_suffix_skips_names_in_use():
    text = "- {uri: 'http://x.example/1', name: a}\n- {uri: 'http://x.example/2', name: a-2}\n" + (
        "- {uri: 'http://x.example/3', name: A}"
    )
    assert names(text) == ["a", "a-2", "a-3"]


@pytest.mark.parametrize(
    ("name", "expected"),
    [
        ("My Tracker!", "my-tracker"),
        ("--x--", "x"),
        ("Трекер", "forwarder"),
        ("a..b", "a.b"),
        ("7", "7"),
        ("x" * 80, "x" * 55),
        ("tracker_1", "tracker-1"),
    ],
)
def test_entry_names_are_sanitized_to_valid_resource_names(name, expected):
    assert names(f"- {{uri: 'http://t.example/', name: '{name}'}}") == [expected]


def test_forwarder_name_is_derived_from_an_ip_address_host():
    assert names("- uri: http://192.0.2.4:8080/announce\n- uri: http://[2001:db8::1]/announce") == [
        "192.0.2.4",
        "2001-db8-1",
    ]


@pytest.mark.slow
@given(st.lists(st.text(st.characters(exclude_categories=["C", "Z"]), min_size=1, max_size=300), max_size=20))
def test_generated_forwarder_names_are_always_valid_and_unique(requested):
    text = "\n".join(f"- {{uri: 'http://t.example/{n}', name: {_quoted(name)}}}" for n, name in enumerate(requested))
    generated = names(text)
    assert len(set(generated)) == len(requested)
    assert all(len(name) <= 253 and re.fullmatch(rf"{LABEL}(\.{LABEL})*", name) for name in generated)


def _quoted(name):
    return "'" + name.replace("'", "''") + "'"


@pytest.mark.quick("1", "3")
@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("uri: http://x.example/", "list: is not a list of trackers"),
        ("- [", "invalid YAML"),
        ("- uri: wss://x.example/", "no entry is usable; list:1: skipped: wss is not supported"),
        ("[" * 100_000, "nested more than 10 levels"),
        ("x\n" * (MAX_ENTRIES + 1), "limit of 10,000 entries"),
    ],
    ids=range(5),
)
def test_errors_name_the_file_and_the_cause(text, message):
    with pytest.raises(ForwardersFileError, match=re.escape(message)):
        read(text)


@pytest.mark.parametrize(
    ("entry", "reason"),
    [
        ("name: a", "it has no uri"),
        ("uri: wss://x.example/secret", "wss is not supported"),
        ("uri: http:///secret", "it is not a URL"),
        ("uri: udp://x.example/secret", "needs a port"),
        ("uri: http://x.example:99999/secret", "host or port is invalid"),
        ("uri: http://x.example/a secret", "spec.url"),
        ("uri: http://me:secret@x.example/", "spec.url"),
        ("uri: http://x.i2p/secret", "need a proxy"),
        ("{uri: 'http://x.example/secret', ip: 1.2.3}", "spec.externalIp"),
        ("{uri: 'http://x.example/secret', host: a b}", "spec.hostHeader"),
        ("{uri: 'http://x.example/secret', host: [a]}", "must be strings"),
        ("uri: UDP://GOOD.example:1", "repeats an earlier entry"),
    ],
)
def test_an_unusable_entry_is_skipped_with_a_note_that_has_no_passkey(entry, reason):
    manifests, (note,) = read(f"- uri: udp://good.example:1\n- {entry}\n")
    assert (len(manifests), note.location) == (1, "list:2")
    assert reason in note.reason
    assert "secret" not in str(note)


def test_an_unknown_key_is_ignored_with_a_note():
    manifests, (note,) = read("- {uri: 'http://x.example/', port: 80}")
    assert (len(manifests), note.reason) == (1, "ignored port: the keys are uri, name, ip, host")


@pytest.mark.parametrize("name", ["0123", "yes", "off", "1.10", "0x1f", "2024-01-02"])
def test_names_that_look_like_yaml_numbers_or_booleans_are_preserved(name):
    assert names(f"- uri: http://t.example/\n  name: {name}") == [name]


def test_yaml_anchors_and_merge_keys_are_resolved():
    text = "- &first {uri: 'http://a.example/', ip: 10.0.0.1}\n- <<: *first\n  uri: http://b.example/"
    assert [(each["url"], each["externalIp"]) for each in specs(text)][1] == ("http://b.example/", "10.0.0.1")


A, B = "udp://a.example:6969/announce", "https://b.example/announce?key=A,b"


@pytest.mark.parametrize(
    "text",
    [
        f"{A}\n\n{B}\n\n",
        f"# best\n  {A}  # fast\n\t{B}",
        f"Trackers:\n{A} {B}",
        f"-----\n{A}\n{B}",
        f"bt-tracker={A},{B}",
        f"{A}, \n{B}#top",
        f"- {A}\n- {B}",
        f'url,uptime\n{A},99\n"{B}",98',
        f'[\n  "{A}",\n  "{B}"\n]',
        f"- uri: {A}\n- uri:\n    {B}",
        f"UDP://A.Example:6969/announce\nwss://c.example\n{B}\n{A}",
        f"{A}|{B}",
    ],
    ids=range(12),
)
def test_tracker_urls_are_extracted_from_common_list_formats(text):
    assert [each["url"] for each in specs(text)] == [A, B]


@pytest.mark.parametrize("marker", ["1.", "12)", "*"])
def test_a_numbered_or_bulleted_list_is_recognized(marker):
    text = f"{marker} {A}\n{marker} {B}"
    assert lists_trackers(text)
    assert [each["url"] for each in specs(text)] == [A, B]


def test_names_are_unique_across_files():
    manifests, _ = read_forwarders([("one", "http://t.example/a"), ("two", "http://t.example/b")], "tracker")
    assert [each["metadata"]["name"] for each in manifests] == ["t.example", "t.example-2"]


def sample(name):
    return (DATA / "inputs" / "forwarders" / name).read_text()


def test_entries_for_one_host_get_distinct_names():
    text = sample("one-host.yml")
    assert names(text) == [
        "weir.example",
        "weir.example-2",
        "weir.example-3",
        "weir.example-4",
        "spare",
    ]
    assert specs(text)[3]["externalIp"] == "203.0.113.9"
    assert specs(text)[3]["url"] == specs(text)[4]["url"]


def test_sample_file_imports_external_ips_and_host_headers():
    found = specs(sample("addresses.yml"))
    assert [spec["url"] for spec in found] == [
        "http://192.0.2.10/announce",
        "http://192.0.2.20:81/announce",
        "http://192.0.2.20:81/announce",
        "http://192.0.2.30/announce",
    ]
    assert [spec.get("externalIp") for spec in found] == [None, None, "198.51.100.7", None]
    assert found[3]["hostHeader"] == "lock.example"


def test_file_with_only_comments_yields_no_forwarders():
    assert specs(sample("comments.yml")) == []


def test_code_fences_and_non_breaking_spaces_in_yaml_are_tolerated():
    text = sample("addresses.yml")
    assert specs("```yaml\n" + text.replace(": ", ":\xa0") + "```\n") == specs(text)


def test_yaml_below_a_stray_line_is_not_misread_as_a_plain_list():
    with pytest.raises(ForwardersFileError, match="invalid YAML"):
        read("My trackers\n" + sample("addresses.yml"))
