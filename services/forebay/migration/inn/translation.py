"""Translates INN's parsed innfeed.conf and newsfeeds files into the settings of one Peerfeed for each peer.

The settings are validated later, when the manifests are built.
"""

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field

from forebay.migration.inn.draft import Note, PeerDraft, SourceLocation
from forebay.migration.inn.innfeed_conf import InnfeedConf, Scope
from forebay.migration.inn.innfeed_keys import KEYS
from forebay.migration.inn.newsfeeds import (
    MAX_FUNNEL_DEPTH,
    ME,
    Entry,
    Funnel,
    Newsfeeds,
    innfeed_funnel,
    resolve_funnel,
)
from forebay.migration.inn.site_flags import convert_flags
from forebay.outfeed.errors import MigrationError, PatternError
from forebay.outfeed.incoming.article import CONTROL_GROUPS
from forebay.outfeed.incoming.wildmat import Match, compile_wildmat

NOT_FED = "is not fed by innfeed, so it is skipped"
NO_ACTIVE_FILE = (
    "Forebay has no active file, so patterns also match groups that this server does not carry, and never junk; "
    "with `forebay channel --follow-sites`, innd keeps choosing the peers"
)
MAX_PEERS = 2040
"""The number of peers that one outfeed can have."""
_UNLISTED = "!"
"""A dict key that means "any Usenet distribution that the newsfeeds entry does not list".

It cannot collide with a real distribution, because "!" is not a valid name.
"""


@dataclass
class Translation:
    """The result of translating INN's files: unvalidated settings for each Peerfeed, and general warnings."""

    drafts: list[PeerDraft] = field(default_factory=list)
    notes: list[Note] = field(default_factory=list)
    """Warnings about unconverted INN settings that are not attached to any of the translated peers."""


class Translator:
    """Translates innfeed.conf, newsfeeds or both. Settings from a missing file keep their defaults."""

    def __init__(self, conf: InnfeedConf | None, feeds: Newsfeeds | None) -> None:
        self._conf = conf
        self._feeds = feeds
        entries = feeds.entries if feeds else []
        # Reversed, so that the first of several with the same name counts.
        self._entries = {entry.name.lower(): entry for entry in reversed(entries)}
        self._funnels = {entry.location: innfeed_funnel(entry) for entry in entries}
        self._peers = {name.lower(): peer for name, peer in reversed(conf.peers.items())} if conf else {}
        self._fed: set[str] = set()
        """Names of the peers in innfeed.conf for which the newsfeeds file has an entry that sends to innfeed."""
        self._translation = Translation()

    def translate(self) -> Translation:
        """Return the unvalidated Peerfeed settings of each INN peer, and warnings about what could not be converted."""
        if self._feeds:
            self._translation.notes += self._feeds.notes
            for entry in self._feeds.entries:
                self._translate_entry(entry)
            if self._translation.drafts:
                self._note(self._feeds.entries[-1].location, "all peers", NO_ACTIVE_FILE)
        if self._conf:
            self._translation.notes += conf_notes(self._conf)
            for peer in self._conf.peers.values():
                self._translate_unfed_peer(peer)
        return self._translation

    def _note(self, location: SourceLocation, subject: str, reason: str) -> None:
        self._translation.notes.append(Note(location, subject, reason))

    def _translate_entry(self, entry: Entry) -> None:
        if self._funnels[entry.location]:
            return
        end = resolve_funnel(entry, self._entries)
        funnel = self._funnels[end.location]
        if end.kind == "m" and end.parameter.lower() in self._entries:
            reason = f"its funnels form a loop or a chain of more than {MAX_FUNNEL_DEPTH}, so it is skipped"
            self._note(entry.location, entry.name, reason)
        elif end.kind == "m":
            self._note(entry.location, entry.name, f"there is no entry {end.parameter}, so it is skipped")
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
        self._add(draft)

    def _add(self, draft: PeerDraft) -> None:
        if len(self._translation.drafts) == MAX_PEERS:
            raise MigrationError(draft.location, f"an outfeed has at most {MAX_PEERS} peers: split the file")
        self._translation.drafts.append(draft)

    def _find_peer(self, entry: Entry) -> Scope | None:
        return (self._conf.peers.get(entry.name) if self._conf else None) or self._peers.get(entry.name.lower())

    def _convert_subscription(self, draft: PeerDraft, entry: Entry) -> bool:
        """Convert the part of a newsfeeds entry that selects articles to Peerfeed settings.

        That part has newsgroup patterns, distributions and excluded sites. Return False, and convert nothing, if no
        pattern includes newsgroups because the list is empty or has only exclusions.
        """
        me = self._feeds.me if self._feeds else None
        # innd reads the file in order, so the patterns of ME do not reach the entries above it.
        patterns = [*(me.patterns if me and me.location < entry.location else ()), *entry.patterns]
        groups = list(without_leading_negations(patterns))
        if all(pattern.startswith(("@", "!")) for pattern in groups):
            listed = ",".join(patterns) or "an empty pattern list"
            self._note(entry.location, entry.name, f"{listed:.200} matches no group, so it is skipped")
            return False
        _convert_groups(draft, groups)
        _convert_distributions(draft, me.distributions if me else (), entry.distributions)
        if entry.padded or (me and me.padded):
            reason = "innd never matches an item with blanks around it; they were removed, so the item now counts"
            draft.pause_with_note(entry.location, "patterns", reason)
        if not any(flag.startswith("A") and "p" in flag for flag in entry.flags):
            draft.put("pathIdentity", [entry.name])
        if excluded := _unique([*entry.excludes, *(me.excludes if me else ())]):
            draft.put("excludePath", excluded)
        return True

    def _translate_unfed_peer(self, peer: Scope) -> None:
        """Handle an innfeed.conf peer to which no newsfeeds entry sends articles.

        If no newsfeeds file was given, the peer becomes a paused Peerfeed. Otherwise it is skipped, with a note for the
        user. This does nothing for a peer that a newsfeeds entry feeds.
        """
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
        self._add(draft)


def _convert_groups(draft: PeerDraft, groups: list[str]) -> None:
    draft.put("groups", groups)
    # An invalid pattern is reported when the manifest is validated.
    with suppress(PatternError):
        if Match.YES in map(compile_wildmat(",".join(groups)).match, CONTROL_GROUPS):
            draft.put("controlGroups", True)


def _convert_distributions(draft: PeerDraft, of_me: Sequence[str], own: Sequence[str]) -> None:
    """Set a Peerfeed's `distributions` to the Usenet distributions that two lists in newsfeeds both accept.

    `of_me` is the list of the special entry `ME`, which applies to all sites. `own` is the list of the peer's own
    entry. If no distribution passes both lists, the Peerfeed is paused instead.
    """
    first, second = _verdicts(of_me), _verdicts(own)
    verdicts = {
        word: (first.get(word, first[_UNLISTED]), second.get(word, second[_UNLISTED])) for word in first | second
    }
    others_pass = all(verdicts[_UNLISTED])
    listed = [f"!{word}" if others_pass else word for word, both in verdicts.items() if all(both) != others_pass]
    if listed:
        draft.put("distributions", listed)
    if not listed and not others_pass:
        reason = f"no distribution passes both {ME}'s list and its own, and articles without one pass"
        draft.pause_with_note(draft.location, "distributions", reason)
    elif {(True, False), (False, True)} <= set(verdicts.values()):
        reason = f"innd also sends an article of which one distribution passes {ME}'s list and another the entry's"
        draft.note(draft.location, "distributions", reason)


def _verdicts(distributions: Sequence[str]) -> dict[str, bool]:
    """Interpret a newsfeeds(5) list of Usenet distributions, and return whether it accepts each name in it.

    For example, `!local` maps `local` to False. The extra key `_UNLISTED` says whether the list accepts the
    distributions that it does not mention.
    """
    verdicts: dict[str, bool] = {}
    for listed in distributions:
        verdicts.setdefault(listed.removeprefix("!").lower(), not listed.startswith("!"))
    return verdicts | {_UNLISTED: not distributions or any(listed.startswith("!") for listed in distributions)}


def convert_settings(draft: PeerDraft, scope: Scope) -> None:
    """Convert a peer's innfeed.conf settings, including inherited ones, to fields of the Peerfeed being built."""
    for name, key in KEYS.items():
        setting = scope.find(name) if key.convert else None
        if setting is None or key.convert is None:
            continue
        if not key.inherited and (scope.parent is None or name not in scope.settings):
            draft.note(setting.location, name, "not used: innfeed reads it only in a peer's own block")
            continue
        try:
            key.convert(draft, setting)
        except ValueError as error:
            draft.note(setting.location, name, f"{error}, so the default is used")


def conf_notes(conf: InnfeedConf) -> Iterator[Note]:
    """Yield a note for the user about each innfeed.conf key that the import does not convert.

    A key that occurs several times is reported once.
    """
    reported: set[str] = set()
    for scope in conf.scopes:
        for setting in scope.settings.values():
            key = KEYS.get(setting.key)
            if setting.key not in reported and (key is None or key.convert is None):
                reported.add(setting.key)
                yield Note(setting.location, setting.key, key.description if key else "not a known innfeed key")


def without_leading_negations(patterns: list[str]) -> Iterator[str]:
    """Yield the newsgroup patterns, without the exclusions (`!` patterns) at the start of the list.

    Those have no effect, because no earlier pattern includes any newsgroup.
    """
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
