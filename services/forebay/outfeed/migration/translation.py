"""Combines parsed innfeed.conf and newsfeeds files into Peerfeed settings that are not yet validated."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from forebay.outfeed.migration.draft import Note, PeerDraft, SourceLocation
from forebay.outfeed.migration.innfeedconf import InnfeedConf, Scope
from forebay.outfeed.migration.innfeedkeys import KEYS
from forebay.outfeed.migration.newsfeeds import ME, Entry, Funnel, Newsfeeds, innfeed_funnel, resolve_funnel
from forebay.outfeed.migration.siteflags import convert_flags

NOT_FED = "is not fed by innfeed, so it is skipped"


@dataclass
class Translation:
    """The drafts and notes produced from INN's files."""

    drafts: list[PeerDraft] = field(default_factory=list)
    notes: list[Note] = field(default_factory=list)
    """Notes that do not belong to a draft."""


class Translator:
    """Translates innfeed.conf, newsfeeds or both. Settings from a missing file keep their defaults."""

    def __init__(self, conf: InnfeedConf | None, feeds: Newsfeeds | None) -> None:
        self._conf = conf
        self._feeds = feeds
        self._entries = {entry.name.lower(): entry for entry in feeds.entries} if feeds else {}
        self._fed: set[str] = set()
        """Names of the innfeed.conf peers that a newsfeeds entry feeds."""
        self._translation = Translation()

    def translate(self) -> Translation:
        """Return a draft for every peer, and notes on what could not be converted."""
        if self._feeds:
            self._translation.notes += self._feeds.notes
            for entry in self._feeds.entries:
                self._translate_entry(entry)
        if self._conf:
            self._translation.notes += conf_notes(self._conf)
            for peer in self._conf.peers.values():
                self._translate_unfed_peer(peer)
        return self._translation

    def _note(self, location: SourceLocation, subject: str, reason: str) -> None:
        self._translation.notes.append(Note(location, subject, reason))

    def _translate_entry(self, entry: Entry) -> None:
        if innfeed_funnel(entry):
            return
        end = resolve_funnel(entry, self._entries)
        funnel = innfeed_funnel(end) if end else None
        if end is None:
            self._note(entry.location, entry.name, f"there is no entry {entry.parameter}, so it is skipped")
        elif funnel is None:
            self._note(entry.location, entry.name, f"{_kind(end)}: {NOT_FED}")
        else:
            self._translate_site(entry, funnel)

    def _translate_site(self, entry: Entry, funnel: Funnel) -> None:
        draft = PeerDraft(entry.name, entry.location)
        peer = self._find_peer(entry)
        if peer is None and self._conf and not funnel.names_are_hosts:
            reason = "innfeed.conf has no such peer and innfeed is run without -y, so it is skipped"
            self._note(entry.location, entry.name, reason)
            return
        draft.put("hosts", [peer.name if peer else entry.name])
        if peer:
            self._fed.add(peer.name)
        elif self._conf is None and not funnel.names_are_hosts:
            draft.note(entry.location, "hosts", "innfeed.conf was not provided, so the site name is used as the host")
        if scope := peer or (self._conf and self._conf.top):
            convert_settings(draft, scope)
        if not self._convert_subscription(draft, entry):
            return
        convert_flags(draft, entry)
        if funnel.delay:
            draft.put("delay", f"{funnel.delay}s")
        self._translation.drafts.append(draft)

    def _find_peer(self, entry: Entry) -> Scope | None:
        peers: Mapping[str, Scope] = self._conf.peers if self._conf else {}
        alike = (peer for name, peer in peers.items() if name.lower() == entry.name.lower())
        return peers.get(entry.name) or next(alike, None)

    def _convert_subscription(self, draft: PeerDraft, entry: Entry) -> bool:
        """Convert patterns, distributions and exclusions. Return False if the entry matches no group."""
        me = self._feeds.me if self._feeds else None
        patterns = [*(me.patterns if me else ()), *entry.patterns] or ["*"]
        groups = list(without_leading_negations(patterns))
        if not any(not pattern.startswith("@") for pattern in groups):
            self._note(entry.location, entry.name, f"{','.join(patterns)} matches no group, so it is skipped")
            return False
        draft.put("groups", groups)
        distributions = intersect_distributions(me.distributions if me else (), entry.distributions)
        if distributions is None:
            reason = f"no distribution passes both {ME}'s list and its own, and articles without one pass"
            draft.pause_with_note(entry.location, "distributions", reason)
        elif distributions:
            draft.put("distributions", distributions)
        if not any(flag.startswith("A") and "p" in flag for flag in entry.flags):
            draft.put("pathIdentity", [entry.name])
        if excluded := _unique([*entry.excludes, *(me.excludes if me else ())]):
            draft.put("excludePath", excluded)
        return True

    def _translate_unfed_peer(self, peer: Scope) -> None:
        """Handle an innfeed.conf peer that may have no newsfeeds entry."""
        if peer.name in self._fed:
            return
        if self._feeds:
            self._note(peer.location, f"peer {peer.name}", "newsfeeds sends it nothing, so it is skipped")
            return
        draft = PeerDraft(peer.name, peer.location)
        draft.put("hosts", [peer.name])
        convert_settings(draft, peer)
        draft.pause_with_note(
            peer.location, "groups", "its subscription is defined in newsfeeds, which was not provided"
        )
        self._translation.drafts.append(draft)


def convert_settings(draft: PeerDraft, scope: Scope) -> None:
    """Apply a peer's own and inherited settings to a draft."""
    for name, key in KEYS.items():
        setting = scope.find(name) if key.convert else None
        if setting is None or key.convert is None:
            continue
        try:
            key.convert(draft, setting)
        except ValueError as error:
            draft.note(setting.location, name, f"{error}, so the default is used")


def conf_notes(conf: InnfeedConf) -> Iterator[Note]:
    """Yield a note for the first occurrence of each key that is not converted."""
    reported: set[str] = set()
    for scope in conf.scopes:
        for setting in scope.settings.values():
            key = KEYS.get(setting.key)
            if setting.key not in reported and (key is None or key.convert is None):
                reported.add(setting.key)
                yield Note(setting.location, setting.key, key.description if key else "not a known innfeed key")


def without_leading_negations(patterns: list[str]) -> Iterator[str]:
    """Drop leading `!` patterns, which have nothing to exclude."""
    begun = False
    for pattern in patterns:
        begun = begun or not pattern.startswith("!")
        if begun:
            yield pattern


def _unique(names: Iterable[str]) -> list[str]:
    """Remove duplicate names, ignoring case."""
    found: dict[str, str] = {}
    for name in names:
        found.setdefault(name.lower(), name)
    return list(found.values())


def _kind(entry: Entry) -> str:
    kinds = {"c": "a channel to", "x": "an exploder to", "p": "a program", "f": "a file", "l": "a log entry"}
    named = f"{entry.parameter:.60}" if entry.kind in "cxp" else ""
    return f"it is {kinds.get(entry.kind, 'of an unknown kind')} {named}".rstrip()


def passes(distributions: Sequence[str], word: str) -> bool:
    """Return whether a distribution list accepts a distribution, as in newsfeeds(5)."""
    for listed in distributions:
        if listed.removeprefix("!").lower() == word.lower():
            return not listed.startswith("!")
    return not distributions or any(listed.startswith("!") for listed in distributions)


def intersect_distributions(one: Sequence[str], other: Sequence[str]) -> list[str] | None:
    """Return a list that accepts what both lists accept, or None if they have nothing in common."""
    words = list(dict.fromkeys(listed.removeprefix("!").lower() for listed in (*one, *other)))
    agreed = {word: passes(one, word) and passes(other, word) for word in words}
    unlisted = "!"  # Not a valid name; stands for every unlisted distribution.
    if passes(one, unlisted) and passes(other, unlisted):
        return [f"!{word}" for word, allowed in agreed.items() if not allowed]
    return [word for word, allowed in agreed.items() if allowed] or None
