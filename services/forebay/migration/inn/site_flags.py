"""Maps every flag of newsfeeds(5) to its Peerfeed field."""

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass

from forebay.migration.inn.draft import PeerDraft, SourceLocation
from forebay.migration.inn.newsfeeds import Entry

Converter = Callable[[PeerDraft, SourceLocation, str], None]
"""A function that converts the argument of one newsfeeds flag to fields of the Peerfeed being built.

It raises `ValueError` if the argument cannot be converted.
"""

_HASHFEED = re.compile(r"(@?)([0-9]+)(?:-([0-9]+))?/([0-9]+)(?:_([0-9]+))?")
TERMINATOR_BYTES = 3
"""Size in bytes of the final dot and CRLF, which innd leaves out of an article's size."""


@dataclass(frozen=True)
class FlagMapping:
    """Describes how one flag of INN's newsfeeds file is converted to a Peerfeed setting."""

    description: str
    """One line of Markdown that names the Peerfeed field for this newsfeeds flag.

    If there is no such field, the line says why.
    """
    convert: Converter | None = None
    """The function that converts the flag, or None if there is nothing to convert."""
    selects_articles: bool = False
    """Whether this newsfeeds flag decides which articles the peer receives.

    If such a flag cannot be converted, the Peerfeed must be paused, so that it is not sent the wrong articles.
    """


def _limit(path: str, default: int, more: int = 0) -> Converter:
    """Return a function that converts a numeric newsfeeds flag to the Peerfeed field `path`.

    As in innd, a flag without a number means `default`, and 0 means no limit. `more` is added to the limit.
    """

    def convert(draft: PeerDraft, location: SourceLocation, text: str) -> None:
        if text and not text.isdecimal():
            raise ValueError(f"{text!r} is not a number")
        if limit := int(text or default):
            draft.put(path, limit + more)
        else:
            draft.spec.pop(path, None)

    return convert


def _hops(draft: PeerDraft, location: SourceLocation, text: str) -> None:
    _limit("maxHops", 1, 1)(draft, location, text)
    if "maxHops" in draft.spec:
        reason = "maxHops includes the name that innd adds to Path; add one each for pathalias and pathcluster, if set"
        draft.note(location, f"H{text}", reason)


def _constant(path: str, value: object) -> Converter:
    return lambda draft, location, text: draft.put(path, value)


def _originators(draft: PeerDraft, location: SourceLocation, text: str) -> None:
    # In innd a `!` pattern has no effect, and a `@` pattern excludes wherever it stands.
    patterns = [pattern for pattern in text.split("/") if pattern and not pattern.startswith("!")]
    if not patterns:
        raise ValueError("it has no pattern that selects an originator")
    draft.put("originators.patterns", sorted(patterns, key=lambda pattern: pattern.startswith("@")))


def _hashfeed(draft: PeerDraft, location: SourceLocation, text: str) -> None:
    found = _HASHFEED.fullmatch(text)
    if found is None or (found[1] and found[5]):
        raise ValueError(f"{text!r} is not a supported hash feed")
    first, last, modulus, offset = (int(part) if part else None for part in found.groups()[1:])
    share: dict[str, object] = {"first": first, "last": first if last is None else last, "modulus": modulus}
    if found[1]:
        share["method"] = "sum"
    elif offset:
        share["offset"] = offset
    if whole := draft.spec.get("hashfeed"):
        draft.put("hashfeed.further", [*whole.get("further", ()), share])
    else:
        draft.put("hashfeed", share)


def _kind(item: str) -> Converter:
    """Return a function that converts a newsfeeds flag by adding `item` to a Peerfeed's `articleTypes`.

    `item` is a type such as `control`, or an exclusion such as `!control`. It replaces any earlier entry for the same
    type.
    """

    def convert(draft: PeerDraft, location: SourceLocation, text: str) -> None:
        kind = item.removeprefix("!")
        listed = [old for old in draft.spec.get("articleTypes", ()) if old.removeprefix("!") != kind]
        wanted = [entry for entry in (*listed, item) if not entry.startswith("!")]
        if len(wanted) > 1:
            raise ValueError(f"cannot require articles to be both {' and '.join(wanted)}")
        # The last match decides, so exclusions go last.
        draft.put("articleTypes", wanted + [entry for entry in (*listed, item) if entry.startswith("!")])

    return convert


def _moderation(draft: PeerDraft, location: SourceLocation, text: str) -> None:
    if text not in _MODERATION:
        raise ValueError(f"{text!r} is neither m nor u")
    _MODERATION[text](draft, location, text)
    draft.note(location, f"N{text}", "based on the Approved header, because Forebay has no active file")


_MODERATION = {"m": _kind("approved"), "u": _kind("!approved")}

INND_DELIVERY = "not used: it controls how innd passes articles to a program or a file"
NO_ACTIVE_FILE = (
    "not used: Forebay has no active file; list the existing groups in `groups` after `@*`, "
    "which blocks articles that are also posted to any other group"
)

FLAGS: Mapping[str, FlagMapping] = {
    "<": FlagMapping(
        "`maxSize`; `<1000` becomes 1003, because Forebay counts the final dot line. It also counts dot-stuffing",
        _limit("maxSize", 0, TERMINATOR_BYTES),
        selects_articles=True,
    ),
    ">": FlagMapping(
        "`minSize`; `>1000` becomes 1003 too", _limit("minSize", 0, TERMINATOR_BYTES), selects_articles=True
    ),
    "Ac": FlagMapping('`articleTypes: ["!control"]`', _kind("!control"), selects_articles=True),
    "AC": FlagMapping("`articleTypes: [control]`", _kind("control"), selects_articles=True),
    "Ad": FlagMapping("`needsDistribution`", _constant("needsDistribution", True), selects_articles=True),
    "Ae": FlagMapping(NO_ACTIVE_FILE, selects_articles=True),
    "Af": FlagMapping(
        "not used: Forebay cannot tell which articles innd's filters rejected; with `dontrejectfiltered`, add `Af` to "
        "the entry that feeds Forebay, or use `forebay channel --follow-sites`"
    ),
    "Aj": FlagMapping("always in effect: patterns are matched against the Newsgroups header"),
    "Ao": FlagMapping("not used: there is no overview"),
    "AO": FlagMapping("`originators.unnamed`", lambda draft, location, text: None),
    "Ap": FlagMapping("omits `pathIdentity`, which otherwise is the site's name"),
    "B": FlagMapping(INND_DELIVERY),
    "C": FlagMapping("`maxSpread`; 2 if no number is given", _limit("maxSpread", 2), selects_articles=True),
    "F": FlagMapping(INND_DELIVERY),
    "G": FlagMapping("`maxCrossposts`; 1 if no number is given", _limit("maxCrossposts", 1), selects_articles=True),
    "H": FlagMapping(
        "`maxHops`; `H` and `H1` become 2, because innd adds its own name to Path", _hops, selects_articles=True
    ),
    "I": FlagMapping(INND_DELIVERY),
    "N": FlagMapping(
        'by the Approved header: `Nm` is `articleTypes: [approved]`, `Nu` `articleTypes: ["!approved"]`',
        _moderation,
        selects_articles=True,
    ),
    "O": FlagMapping("`originators.patterns`, one pattern per item", _originators, selects_articles=True),
    "P": FlagMapping(INND_DELIVERY),
    "Q": FlagMapping(
        "`hashfeed`; `method: sum` for `Q@`; additional ranges go in `further`", _hashfeed, selects_articles=True
    ),
    "S": FlagMapping(INND_DELIVERY),
    "T": FlagMapping("a `Tm` funnel into innfeed becomes a Peerfeed; entries of other types are reported and skipped"),
    "U": FlagMapping("`maxFollowups`; 1 if no number is given", _limit("maxFollowups", 1), selects_articles=True),
    "W": FlagMapping(INND_DELIVERY),
}
"""The translation of each newsfeeds flag, by its letter, or by both letters for the `A` flags."""
SILENT = frozenset({"Aj", "Ap", "T", "W"})
"""The newsfeeds flags that the import ignores without warning the user."""


def convert_flags(draft: PeerDraft, entry: Entry) -> None:
    """Convert the flags of a newsfeeds entry to settings of the Peerfeed being built.

    A flag that cannot be converted produces a note for the user, unless it is in `SILENT`.
    """
    for flag in entry.flags:
        if flag.startswith("A"):
            for check in flag[1:]:
                _convert(draft, entry.location, f"A{check}", "")
        else:
            _convert(draft, entry.location, flag[0], flag[1:])
    if "originators" in draft.spec and any(flag.startswith("A") and "O" in flag for flag in entry.flags):
        draft.put("originators.unnamed", True)


def _convert(draft: PeerDraft, location: SourceLocation, name: str, text: str) -> None:
    flag = FLAGS.get(name)
    subject = f"{name}{text}"
    if flag is None:
        draft.pause_with_note(location, subject, "unknown newsfeeds flag")
        return
    try:
        if flag.convert:
            flag.convert(draft, location, text)
        elif name not in SILENT:
            (draft.pause_with_note if flag.selects_articles else draft.note)(location, subject, flag.description)
    except ValueError as error:
        draft.pause_with_note(location, subject, str(error))
