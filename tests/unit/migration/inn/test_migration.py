from pathlib import Path

import pytest
import yaml

from forebay.api import read_files
from forebay.api.files.text_file import decode_text
from forebay.api.v1alpha1 import Peerfeed
from forebay.migration.inn.migration import INNFEED_CONF, NEWSFEEDS, kind_of, migrate
from forebay.outfeed.errors import MigrationError
from unit.migration.inn.inputs import sample_file

FUNNEL = "innfeed!:!*:Tc,Wnm*:/usr/lib/news/bin/innfeed\n"


def load(path):
    raise AssertionError(path)


def migrated(conf=None, feeds=None):
    """Migrate the given innfeed.conf and newsfeeds texts."""
    files = [(Path(name), text) for name, text in (("innfeed.conf", conf), ("newsfeeds", feeds)) if text is not None]
    return migrate(files, "hub", load)


def specs(migration):
    return {peer.manifest["metadata"]["name"]: peer.manifest["spec"] for peer in migration.peers}


def spec_of(conf=None, feeds=None):
    [spec] = specs(migrated(conf, feeds)).values()
    return spec


def spec_of_entry(line, me="ME:::", funnel=FUNNEL, conf=None):
    """Return the spec of the peer that a newsfeeds entry becomes."""
    return spec_of(conf, f"{me}\n{funnel}{line}\n")


def notes(migration):
    return [str(note) for note in migration.notes]


def migrate_samples(*samples):
    files = [sample_file(kind, sample) for kind, sample in samples]
    return migrate([(file, file.read_text()) for file in files], "hub", Path.read_text)


@pytest.mark.parametrize("sample", ["minimal", "globals", "site", "wrappers"])
def test_file_kind_of_each_sample_is_detected(sample):
    kinds = {"innfeed": INNFEED_CONF, "newsfeeds": NEWSFEEDS}
    for kind in ("newsfeeds",) if sample == "wrappers" else ("innfeed", "newsfeeds"):
        file = sample_file(kind, sample)
        assert kind_of(file, file.read_text()) == kinds[kind]


@pytest.mark.parametrize(
    ("text", "kind"),
    [
        pytest.param("peer x {\n}\n", INNFEED_CONF, id="a peer"),
        pytest.param("# c\nmax-connections: 5\n", INNFEED_CONF, id="a key"),
        pytest.param("ME:::\n", NEWSFEEDS, id="ME"),
        pytest.param("x:*:Wnm,Tf:\n", NEWSFEEDS, id="an entry"),
        pytest.param("- uri: http://a\n", "", id="neither"),
    ],
)
def test_file_with_a_nonstandard_name_is_detected_by_content(text, kind):
    assert kind_of(Path("feeds.old"), text) == kind


@pytest.mark.parametrize("sample", ["minimal", "globals"])
def test_samples_without_peers_produce_no_peerfeeds(sample):
    assert migrate_samples(("innfeed", sample), ("newsfeeds", sample)).peers == []


@pytest.mark.parametrize("conf", ["", "\n# nothing yet\n", "max-connections: 5\n"])
def test_an_import_without_peers_is_noted(conf):
    assert any(note.startswith("innfeed.conf:1: peers: no peer was found") for note in notes(migrated(conf)))


def test_imported_login_stays_without_tls_as_in_innfeed():
    assert spec_of("peer p { username: u password: p }")["tls"] == {"mode": "none"}


def test_sample_site_imports_innfeed_peers_and_notes_the_other_entries():
    found = migrate_samples(("innfeed", "site"), ("newsfeeds", "site"))
    groups = ["*", "!control", "!control.*", "!junk"]
    assert specs(found) == {
        "canal.example": {
            "outfeedRef": {"name": "hub"},
            "hosts": ["canal.example"],
            "connections": {"max": 5},
            "groups": groups,
            "distributions": ["!local"],
            "pathIdentity": ["canal.example"],
        },
        "dock": {
            "outfeedRef": {"name": "hub"},
            "hosts": ["dock"],
            "connections": {"max": 5},
            "groups": groups,
            "distributions": ["!local"],
            "excludePath": ["harbour.example"],
        },
    }
    reported = "\n".join(notes(found))
    assert "peer mill: newsfeeds sends it nothing" in reported
    assert "x-integer: not a known innfeed key" in reported
    assert 'keeper@lock.example: it is a program /opt/notify %s | tee "new posts" *: is not fed by innfeed' in reported


def test_peer_and_group_settings_are_carried_over_to_peerfeeds():
    found = specs(migrate_samples(("innfeed", "site")))
    assert {name: (spec["hosts"], spec["connections"]["max"]) for name, spec in found.items()} == {
        "mill": (["in.mill.example"], 5),
        "weir": (["feed.weir.example"], 10),
        "upper.river.example": (["upper.river.example"], 15),
        "lower.river.example": (["lower.river.example"], 20),
        "lock.example": (["lock.example"], 5),
    }
    assert found["lock.example"]["port"] == 433
    assert all(spec["pause"] for spec in found.values())


def test_legacy_wrapper_entries_produce_notes_and_no_peers():
    found = migrate_samples(("newsfeeds", "wrappers"))
    assert found.peers == []
    assert [(note.location.line, note.subject) for note in found.notes] == [
        (1, "ME"),
        (3, "imapfeed!"),
        (5, "filechan!"),
    ]


def test_generated_yaml_loads_as_manifests_with_notes_as_comments(tmp_path):
    found = migrated("peer p { username: u password: p\n max-connections: 0 }", f"ME:::\n{FUNNEL}p:*:Ae,Tm:innfeed!\n")
    for name, text in (("a", found.service_yaml()), ("b", found.peers_yaml()), ("c", found.secrets_yaml())):
        (tmp_path / f"{name}.yaml").write_text(text)
    manifests = read_files([tmp_path])
    [peer] = manifests.of(Peerfeed)
    assert manifests.secret("default", peer.spec.auth.password_from.secret_ref) == "p"
    comments = [line for line in found.peers_yaml().splitlines() if line.startswith("#")]
    assert [comment.split(":")[2] for comment in comments] == [" p", " p"]
    assert "Ae" in comments[1]


def test_a_second_file_of_one_kind_is_refused():
    with pytest.raises(MigrationError, match="other/newsfeeds:1: is a second newsfeeds"):
        migrate([(Path("newsfeeds"), "ME:::"), (Path("other/newsfeeds"), "ME:::")], "hub", load)


@pytest.mark.parametrize(
    ("setting", "field", "value"),
    [
        ("ip-name: 192.0.2.7", "hosts", ["192.0.2.7"]),
        ('ip-name: "2001:db8::7"', "hosts", ["2001:db8::7"]),
        ("port-number: 433", "port", 433),
        ("max-connections: 7", "connections", {"max": 7}),
        ("max-connections: 0", "connections", {"max": 100}),
        ("max-queue-size: 50", "window", 50),
        ("no-check-high: 99.0 no-check-low: 91", "noCheck", {"high": 99.0, "low": 91}),
        ("no-check-filter: 20.0", "noCheck", {"filter": 20.0}),
        ("streaming: false", "streaming", False),
        ("close-period: 3600", "timeouts", {"lifetime": "3600s"}),
        ("close-period: 1", "timeouts", {"lifetime": "60s"}),
        ("close-period: 0", "timeouts", {"lifetime": "365d"}),
        ("bindaddress: 192.0.2.9", "network", {"bind": ["192.0.2.9"]}),
        ('bindaddress: any bindaddress6: "2001:db8::9"', "network", {"bind": ["2001:db8::9"]}),
        ("bindaddress: none", "network", {"family": "ipv6"}),
        ("bindaddress6: none", "network", {"family": "ipv4"}),
        ("force-ipv4: true", "network", {"family": "ipv4"}),
        ("article-timeout: 60", "timeouts", {"idle": "60s"}),
        ("article-timeout: 0", "timeouts", {"idle": "1d"}),
        ("response-timeout: 30", "timeouts", {"response": "30s"}),
        ("no-backlog: true", "backlog", {"enabled": False}),
        ("backlog-feed-first: true", "backlog", {"first": True}),
        ("drop-deferred: true", "deferral", {"maxTries": 1}),
        ("backlog-limit: 1000000", "backlog", {"maxBytes": "1000000B"}),
    ],
)
def test_innfeed_peer_setting_maps_to_a_peerfeed_field(setting, field, value):
    assert spec_of(f"peer p {{ {setting} }}", f"ME:::\n{FUNNEL}p:*:Tm:innfeed!")[field] == value


@pytest.mark.parametrize(
    ("setting", "field", "value"),
    [
        ("host-queue-highwater: 200", "queue", {"size": 200}),
        ("host-queue-highwater: 5", "queue", {"size": 10}),
        ("dns-expire: 7200", "timeouts", {"lifetime": "7200s"}),
        ("dns-expire: 7200 close-period: 60", "timeouts", {"lifetime": "60s"}),
        ("initial-connections: 0 max-connections: 3", "connections", {"max": 3, "initial": 0}),
        ("dynamic-method: 0", "connections", {"growth": "free"}),
        ("dynamic-method: 1", "connections", {"growth": "rate"}),
        (
            "dynamic-method: 2 dynamic-backlog-low: 10.0 dynamic-backlog-high: 60.0 dynamic-backlog-filter: 0.5",
            "connections",
            {"growth": "queue", "low": 10.0, "high": 60.0, "filter": 0.5},
        ),
        ("dynamic-method: 3", "connections", {"growth": "both"}),
        ("initial-sleep: 5", "connections", {"startDelay": "5s"}),
        ("initial-reconnect-time: 30 max-reconnect-time: 3600", "reconnect", {"initial": "30s", "maximum": "3600s"}),
    ],
)
def test_global_innfeed_setting_maps_to_a_field_of_every_peerfeed(setting, field, value):
    found = specs(migrated(f"{setting}\npeer p {{}} peer q {{}}"))
    assert [spec[field] for spec in found.values()] == [value, value]


@pytest.mark.parametrize(
    "setting",
    [
        "drop-deferred: false",
        "no-backlog: false",
        "backlog-limit: 0",
        "force-ipv4: false",
        "bindaddress: any",
    ],
)
def test_setting_equal_to_the_default_adds_no_field(setting):
    assert spec_of(f"peer p {{ {setting} }}") == spec_of("peer p {}")


@pytest.mark.parametrize(
    ("setting", "note"),
    [
        ("max-connections: many", "innfeed.conf:1: p: max-connections: 'many' is not a non-negative integer"),
        ("drop-deferred: 1", "innfeed.conf:1: p: drop-deferred: 1 is neither true nor false, so the default is used"),
        ("no-check-high: x", "innfeed.conf:1: p: no-check-high: 'x' is not a number, so the default is used"),
        ("no-check-high: 50", "innfeed.conf:1: p: spec.noCheck.low: must not exceed high"),
        ("port-number: 70000", "innfeed.conf:1: p: spec.port: 70000 is too large"),
        ("max-connections: 200", "innfeed.conf:1: p: max-connections: 200 was changed to the maximum, 100"),
        ("log-file: x", "innfeed.conf:1: log-file: not used: logs go to standard error"),
        ("username: x", "innfeed.conf:1: p: username, password: one of them is missing"),
        ("mystery: 1", "innfeed.conf:1: mystery: not a known innfeed key"),
    ],
)
def test_invalid_or_unsupported_setting_produces_a_note(setting, note):
    found = migrated(f"peer p {{ {setting} }}")
    assert len(found.peers) == 1
    assert any(reported.startswith(note) for reported in notes(found)), notes(found)


def test_unsupported_setting_of_several_peers_is_noted_once():
    found = migrated("peer p { stdio-fdmax: 1 } peer q { stdio-fdmax: 1 }")
    assert [note.subject for note in found.notes].count("stdio-fdmax") == 1


def test_peer_with_an_invalid_host_is_skipped_with_a_note():
    found = migrated('peer p { ip-name: "no host" }')
    assert found.peers == []
    assert any("spec.hosts[0]" in note and "skipped" in note for note in notes(found))


@pytest.mark.parametrize(
    ("flag", "field", "value"),
    [
        ("<1000", "maxSize", 1003),
        (">1000", "minSize", 1003),
        ("G5", "maxCrossposts", 5),
        ("H4", "maxHops", 5),
        ("H", "maxHops", 2),
        ("G", "maxCrossposts", 1),
        ("U2", "maxFollowups", 2),
        ("C30", "maxSpread", 30),
        ("Ac", "articleTypes", ["!control"]),
        ("AC", "articleTypes", ["control"]),
        ("AcC", "articleTypes", ["control"]),
        ("Nm", "articleTypes", ["approved"]),
        ("Nu", "articleTypes", ["!approved"]),
        ("Nm,Ac", "articleTypes", ["approved", "!control"]),
        ("Nu,AC", "articleTypes", ["control", "!approved"]),
        ("Nu,Ac", "articleTypes", ["!approved", "!control"]),
        ("Ad", "needsDistribution", True),
        ("Oa.*/@a.b", "originators", {"patterns": ["a.*", "@a.b"]}),
        ("AO,Oa.*", "originators", {"patterns": ["a.*"], "unnamed": True}),
        ("Q2/3", "hashfeed", {"first": 2, "last": 2, "modulus": 3}),
        ("Q@2-3/4", "hashfeed", {"first": 2, "last": 3, "modulus": 4, "method": "sum"}),
        (
            "Q1/2,Q1/4_4,Q@1/5",
            "hashfeed",
            {
                "first": 1,
                "last": 1,
                "modulus": 2,
                "further": [
                    {"first": 1, "last": 1, "modulus": 4, "offset": 4},
                    {"first": 1, "last": 1, "modulus": 5, "method": "sum"},
                ],
            },
        ),
        ("Q1-3/9_4", "hashfeed", {"first": 1, "last": 3, "modulus": 9, "offset": 4}),
    ],
)
def test_newsfeeds_flag_maps_to_a_peerfeed_field(flag, field, value):
    spec = spec_of_entry(f"p:*:{flag},Tm:innfeed!")
    assert spec[field] == value
    assert "pause" not in spec


@pytest.mark.parametrize("flag", ["Ae", "N", "Nx", "AC,Nm", "Q@1/2_4", "Q3/2", "Gx", "O", "Z", "<99999999999"])
def test_peer_is_paused_when_a_routing_flag_cannot_be_converted(flag):
    found = migrated(None, f"ME:::\n{FUNNEL}p:*:{flag},Tm:innfeed!")
    [peer] = found.peers
    assert peer.manifest["spec"]["pause"]
    assert any("the peer is paused until you review it" in str(note) for note in peer.notes)


def test_moderated_flag_gets_a_note_that_it_uses_the_approved_header():
    [peer] = migrated(None, f"ME:::\n{FUNNEL}p:*:Nm,Tm:innfeed!").peers
    expected = "newsfeeds:3: p: Nm: based on the Approved header, because Forebay has no active file"
    assert expected in [str(note) for note in peer.notes]


@pytest.mark.parametrize("flag", ["Af", "Aj", "AO", "Ap", "Wnm", "B4096/1024", "S16384", "P5", "Iabc", "Fname"])
def test_flag_without_effect_on_routing_does_not_pause_the_peer(flag):
    assert "pause" not in spec_of_entry(f"p:*:{flag},Tm:innfeed!")


@pytest.mark.parametrize(
    ("me", "patterns", "groups"),
    [
        pytest.param("ME:::", "a,!b,@c", ["a", "!b", "@c"], id="as they are"),
        pytest.param("ME:::", "!x,a", ["a"], id="what takes nothing out goes"),
        pytest.param("ME:!*/!local::", "a", ["a"], id="after those of ME"),
        pytest.param("ME:*,!foo.*::", "!a", ["*", "!foo.*", "!a"], id="only together with those of ME"),
    ],
)
def test_groups_combine_the_patterns_of_the_me_entry_and_the_site(me, patterns, groups):
    assert spec_of_entry(f"p:{patterns}:Tm:innfeed!", me)["groups"] == groups


def test_entry_that_matches_no_group_produces_no_peer():
    assert migrated(None, f"ME:::\n{FUNNEL}p::Tm:innfeed!").peers == []
    found = migrated(None, f"ME:::\n{FUNNEL}p:!*:Tm:innfeed!")
    assert found.peers == []
    assert notes(found) == ["newsfeeds:3: p: !* matches no group, so it is skipped"]


def test_a_pattern_that_cannot_be_carried_over_pauses_the_peer():
    found = migrated(None, f"ME:::\n{FUNNEL}p:*,!a[:Tm:innfeed!")
    assert specs(found)["p"]["groups"] == ["*"]
    assert specs(found)["p"]["pause"] is True


@pytest.mark.parametrize(
    ("me", "own", "both"),
    [
        ("", "/a,b", ["a", "b"]),
        ("/!local", "", ["!local"]),
        ("/!local", "/!foo", ["!local", "!foo"]),
        ("/world,usa,local", "/!local", ["world", "usa"]),
        ("/world,usa", "/USA,nz", ["usa"]),
        ("", "", None),
    ],
)
def test_distributions_of_the_me_entry_and_the_site_both_apply(me, own, both):
    assert spec_of_entry(f"p:*{own}:Tm:innfeed!", f"ME:{me}::").get("distributions") == both


def test_distributions_with_nothing_in_common_pause_the_peer():
    assert spec_of_entry("p:*/a:Tm:innfeed!", "ME:/b::")["pause"] is True


@pytest.mark.parametrize(
    ("me", "entry", "own", "excluded"),
    [
        ("ME:::", "p:*:Tm:innfeed!", ["p"], None),
        ("ME:::", "p/x,y,X:*:Tm:innfeed!", ["p"], ["x", "y"]),
        ("ME/bad.site:::", "p/x:*:Tm:innfeed!", ["p"], ["x", "bad.site"]),
        ("ME:::", "p/x:*:Ap,Tm:innfeed!", None, ["x"]),
        ("ME:::", "p:*:Acp,Tm:innfeed!", None, None),
    ],
)
def test_site_name_and_exclusions_map_to_path_identity_and_exclude_path(me, entry, own, excluded):
    spec = spec_of_entry(entry, me)
    assert (spec.get("pathIdentity"), spec.get("excludePath")) == (own, excluded)


@pytest.mark.parametrize(
    "command",
    [
        "/usr/lib/news/bin/innfeed -y",
        "@bindir@/startinnfeed",
        "exec innfeed -c other.conf",
        "startinnfeed innfeed -y",
        "delayer --delay 300 -- innfeed",
    ],
)
def test_innfeed_is_recognized_in_various_funnel_commands(command):
    assert spec_of_entry("p:*:Tm:feeder!", funnel=f"feeder!:!*:Tc,Wnm*:{command}\n")["hosts"] == ["p"]


@pytest.mark.parametrize("option", ["--delay 300", "--delay=300", "-d 300"])
def test_delayer_option_of_a_funnel_becomes_the_peer_delay(option):
    assert (
        spec_of_entry("p:*:Tm:feeder!", funnel=f"feeder!:!*:Tc,Wnm*:/x/delayer {option} -- /x/innfeed\n")["delay"]
        == "300s"
    )


def test_chained_funnels_are_followed_to_innfeed():
    assert spec_of_entry("p:*:Tm:one", funnel=FUNNEL + "one:!*:Tm:innfeed!\n".replace("one", "ONE", 1))["hosts"] == [
        "p"
    ]


@pytest.mark.parametrize(
    ("entry", "note"),
    [
        ("p:*:Tm:gone!", "newsfeeds:3: p: there is no entry gone!, so it is skipped"),
        ("p:*:Tm:p", "newsfeeds:3: p: its funnels form a loop or a chain of more than 10, so it is skipped"),
        ("p:*:Tf,Wnm:", "newsfeeds:3: p: it is a file: is not fed by innfeed, so it is skipped"),
        ("p:*:Tc,Wn:nntplink x", "newsfeeds:3: p: it is a channel to nntplink x: is not fed by innfeed"),
        ("p:*:Tl:", "newsfeeds:3: p: it is a log entry: is not fed by innfeed, so it is skipped"),
        ("p:*:Tc,Wn:imapfeed 'x", "newsfeeds:3: p: it is a channel to imapfeed 'x: is not fed by innfeed"),
    ],
)
def test_entry_not_fed_by_innfeed_is_skipped_with_a_note(entry, note):
    found = migrated(None, f"ME:::\n{FUNNEL}{entry}")
    assert found.peers == []
    [reported] = notes(found)
    assert reported.startswith(note)


def test_chain_of_ten_funnels_is_followed_to_innfeed():
    chain = "".join(f"f{index}:!*:Tm:f{index + 1}\n" for index in range(8))
    assert spec_of_entry("p:*:Tm:f0", funnel=f"{FUNNEL}{chain}f8:!*:Tm:innfeed!\n")["hosts"] == ["p"]


def test_note_names_the_missing_entry_at_the_end_of_a_chain():
    found = migrated(None, f"ME:::\n{FUNNEL}p:*:Tm:one\none:!*:Tm:gone!")
    assert "newsfeeds:3: p: there is no entry gone!, so it is skipped" in notes(found)


def test_site_missing_from_innfeed_conf_is_skipped_with_a_note():
    found = migrated("peer q {}", f"ME:::\n{FUNNEL}p:*:Tm:innfeed!\nq:*:Tm:innfeed!")
    assert list(specs(found)) == ["q"]
    assert "newsfeeds:3: p: innfeed.conf has no such peer and innfeed is run without -y" in notes(found)[0]


def test_innfeed_y_option_gives_unlisted_sites_the_global_settings():
    spec = spec_of_entry("p:*:Tm:innfeed!", funnel=FUNNEL.strip() + " -y\n", conf="max-connections: 9\npeer q {}")
    assert (spec["hosts"], spec["connections"]) == (["p"], {"max": 9})


def test_peer_names_are_converted_to_valid_unique_resource_names():
    found = migrated("peer News_1 {} peer news-1 {} peer x@y { ip-name: a }")
    assert list(specs(found)) == ["news-1", "news-1-2", "x-y"]
    assert "News_1: metadata.name: not a valid or unique resource name; renamed to news-1" in "\n".join(notes(found))


def test_notes_hold_no_password():
    found = migrated("peer p { password: hidden }")
    assert "hidden" not in "\n".join(notes(found))
    assert "hidden" not in found.peers_yaml()


@pytest.mark.parametrize("text", ["0123", "089", "1e3", "1.50", "0o17", "true", "off", "y"])
def test_a_password_stays_as_written_for_every_yaml_parser(text):
    assert f"password: '{text}'" in migrated(f"peer p {{ username: u password: {text} }}").secrets_yaml()


def test_a_number_with_a_leading_zero_is_decimal():
    assert spec_of("peer p { port-number: 0123 }")["port"] == 123


@pytest.mark.parametrize(("word", "value"), [("yes", True), ("On", True), ("NO", False), ("off", False)])
def test_yes_no_on_and_off_are_parsed_as_booleans(word, value):
    assert spec_of(f"Streaming: {word}\npeer p {{}}")["streaming"] is value


@pytest.mark.parametrize("end", ["\n", "\r\n", "\r"])
def test_a_byte_order_mark_and_other_line_ends_change_nothing(end):
    texts = "window: 1 # c\npeer p {\n}\n", f"ME:*,\\\n @local.*::\n{FUNNEL}p:a:Tm:innfeed!\n"
    assert migrated(*(decode_text(text.replace("\n", end).encode("utf-8-sig")) for text in texts)) == migrated(*texts)


def test_a_host_and_a_login_are_not_inherited():
    found = migrated("group g { ip-name: shared username: u password: hidden peer p {} }")
    assert (specs(found)["p"]["hosts"], found.secrets_yaml()) == (["p"], "")
    assert sum("only in a peer's own block" in note for note in notes(found)) == 3


@pytest.mark.quick("incoming.conf", "inn.conf", "nesting", "expansion")
@pytest.mark.parametrize(
    ("conf", "feeds", "problem"),
    [
        ('peer p {\n hostname: "a" }', None, "innfeed.conf:2: this is an incoming.conf"),
        ("pathhost: news.example\nbindaddress: all\n", None, "has no peer and no key of innfeed.conf"),
        (None, "misc.test 0000000001 0000000001 y\n", "has no valid entry"),
        ("group g {" * 33, None, "nested more than 32 deep"),
        (None, "$A=a\n" + "$A=$A,$A\n" * 32, "variables expand to more than 16 MiB"),
        ("".join(f"peer p{number} {{}}\n" for number in range(2041)), None, "2041: an outfeed has at most 2040 peers"),
    ],
    ids=["incoming.conf", "inn.conf", "active", "nesting", "expansion", "peers"],
)
def test_a_wrong_or_oversized_file_is_refused(conf, feeds, problem):
    with pytest.raises(MigrationError, match=problem):
        migrated(conf, feeds)


def test_swapped_input_files_are_detected_by_content():
    conf, feeds = "peer p { port-number: 433 }", f"ME:::\n{FUNNEL}p:*:Tm:innfeed!"
    assert spec_of(feeds, conf) == spec_of(conf, feeds)


@pytest.mark.parametrize(
    ("conf", "entry", "note"),
    [
        ('peer p { username: u password: "a\\nb" }', "p:*:Tm", "password: the value contains a line break"),
        ('peer p { username: "u v" password: b }', "p:*:Tm", "spec.auth.username"),
        ("peer p {}", "p:*,![z-a]:Tm", "range z-a is empty"),
        ("peer p {}", "p:a, b:Tm", "blanks around it"),
    ],
)
def test_a_value_that_the_service_would_refuse_or_read_differently_pauses_the_peer(conf, entry, note):
    found = migrated(conf, f"ME:::\n{FUNNEL}{entry}:innfeed!")
    assert (specs(found)["p"]["pause"], found.secrets_yaml()) == (True, "")
    assert note in "\n".join(notes(found))


@pytest.mark.parametrize(
    ("entry", "note"),
    [
        ("*:Af,Tm", "Af: not used"),
        ("*:H2,Tm", "pathalias"),
        ("*/!b:Tm", "another the entry's"),
        ("*:Tm", "no active file"),
    ],
)
def test_possible_routing_differences_from_innd_are_noted(entry, note):
    assert note in "\n".join(notes(migrated(None, f"ME:/!a::\n{FUNNEL}p:{entry}:innfeed!")))


def test_a_name_cannot_break_out_of_a_comment():
    found = migrated('peer "p\\nkind: x\\a" { ip-name: a }')
    assert yaml.safe_load(found.peers_yaml())["kind"] == "Peerfeed"


def test_numeric_hosts_and_passwords_stay_strings_in_yaml():
    found = migrated("peer p { ip-name: 1234\n username: 12 password: 34 }")
    assert yaml.safe_load(found.peers_yaml())["spec"]["hosts"] == ["1234"]
    assert yaml.safe_load(found.secrets_yaml())["stringData"] == {"password": "34"}
