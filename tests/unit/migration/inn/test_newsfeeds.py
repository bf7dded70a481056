import pytest

from forebay.migration.inn.newsfeeds import read_newsfeeds
from forebay.outfeed.errors import MigrationError
from unit.migration.inn.inputs import sample_file


def read_sample(sample):
    file = sample_file("newsfeeds", sample)
    return read_newsfeeds(file.name, file.read_text())


def entries(feeds):
    return {entry.name: entry for entry in feeds.entries}


def only(text):
    [entry] = read_newsfeeds("nf", f"ME:::\n{text}").entries
    return entry


def test_bindir_placeholder_in_newsfeeds_is_not_expanded():
    feeds = read_sample("minimal")
    assert (feeds.me.patterns, feeds.me.distributions, feeds.notes) == (("!*",), ("!local",), [])
    [control] = feeds.entries
    assert control.name == "controlchan!"
    assert control.flags == ("AC", "Tc", "Wnsm")
    assert control.parameter == "@bindir@/controlchan"


def test_patterns_and_distributions_of_the_me_entry_are_parsed():
    feeds = read_sample("globals")
    assert feeds.entries == []
    assert feeds.me.patterns == ("*", "@*.floods.*", "!junk", "!mill*")
    assert feeds.me.distributions == ("world", "coast", "inland")


def test_file_funnel_channel_and_program_entries_are_parsed():
    found = entries(read_sample("site"))
    assert found["inside.example"].patterns == ("mill.*", "weir.*")
    assert found["outside.example"].patterns == ("*", "@mill.*", "@weir.*", "!control", "!control.*")
    assert found["dock"].excludes == ("harbour.example",)
    assert found["sizes!"].parameter == """awk '{ print $2 ": " $1 }' >> /srv/sizes"""
    assert found["sizes!"].flags == ("Tc", ">4096", "Wbm")
    assert found["notify!"].flags == ("W*", "Tp")
    assert found["notify!"].parameter == '/opt/notify %s | tee "new posts" *'
    assert found["innfeed!"].parameter == "/opt/inn/innfeed -y"
    assert {name: entry.kind for name, entry in found.items()} == {
        "inside.example": "f",
        "outside.example": "f",
        "innfeed!": "c",
        "canal.example": "m",
        "dock": "m",
        "sizes!": "c",
        "notify!": "p",
        "keeper@lock.example": "m",
    }


def test_newsfeeds_without_a_me_entry_is_parsed_with_a_note():
    feeds = read_sample("wrappers")
    assert list(entries(feeds)) == ["innfeed!", "imapfeed!", "filechan!"]
    assert feeds.me is None
    assert [note.subject for note in feeds.notes] == ["ME"]


@pytest.mark.parametrize(
    ("text", "patterns"),
    [
        pytest.param("s:a,\\\n   b:Tm:", ("a", "b"), id="joined without its indent"),
        pytest.param("s:a,\\\n#b:Tm:", ("a", "#b"), id="joined before a comment is looked for"),
        pytest.param("# s:a\\\nt:b:Tm:\ns:c:Tm:", ("c",), id="comment joined with the next line"),
        pytest.param("s\\\n\\\n:a:Tm:", ("a",), id="joined twice"),
        pytest.param("s:a,,b,:Tm:", ("a", "b"), id="empty items"),
        pytest.param("s::Tm:", (), id="none"),
        pytest.param("$X=a,b\n$Y=$X,c\ns:!$Y,$X:Tm:", ("!a", "!b", "!c", "a", "b"), id="variables within variables"),
    ],
)
def test_patterns_are_parsed_with_line_continuations_and_variables(text, patterns):
    assert only(text).patterns == patterns


@pytest.mark.parametrize(
    ("line", "note"),
    [
        pytest.param("s:a\\ ", "nf:2: s: 's:a\\\\' is not a valid entry", id="blank after the backslash"),
        pytest.param("$=a", "nf:2: $: '$=a' is not a variable assignment", id="nameless variable"),
        pytest.param("s:!$X:Tm:", "nf:2: s: !$X uses a variable that is not defined", id="unknown variable"),
    ],
)
def test_an_unusable_line_is_skipped_with_a_note(line, note):
    feeds = read_newsfeeds("nf", f"ME:::\n{line}\nt:a:Tm:\n")
    assert list(entries(feeds)) == ["t"]
    assert [str(each)[: len(note)] for each in feeds.notes] == [note]


def test_all_fields_of_a_newsfeeds_entry_are_parsed():
    entry = only("s/x,y:a/world,!local:<1000,Tc:run: it / so")
    assert (entry.name, entry.excludes, entry.patterns) == ("s", ("x", "y"), ("a",))
    assert (entry.distributions, entry.flags) == (("world", "!local"), ("<1000", "Tc"))
    assert (entry.parameter, str(entry.location)) == ("run: it / so", "nf:2")


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        pytest.param("s:a", "nf:1: has no valid entry", id="no entry"),
        pytest.param("ME:@$X::\ns:a:Tm:", r"nf:1: @\$X uses a variable that is not defined", id="invalid ME"),
        pytest.param("ME:::\n\nME:::", "nf:3: duplicate ME entry", id="two ME"),
    ],
)
def test_invalid_newsfeeds_file_is_rejected_with_line_and_cause(text, problem):
    with pytest.raises(MigrationError, match=problem):
        read_newsfeeds("nf", text)
