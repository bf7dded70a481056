"""Entry point of the INN import: identifies, parses and translates the files, and renders the result as YAML."""

import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

from forebay.api.serialization import dump_manifests
from forebay.migration.inn.draft import Note, SourceLocation
from forebay.migration.inn.innfeed_conf import InnfeedConf, read_innfeed_conf
from forebay.migration.inn.innfeed_keys import KEYS
from forebay.migration.inn.newsfeeds import Newsfeeds, read_newsfeeds
from forebay.migration.inn.peer_manifests import Manifest, PeerManifest, outfeed_manifests, peer_manifests
from forebay.migration.inn.translation import Translator
from forebay.outfeed.errors import MigrationError

INNFEED_CONF, NEWSFEEDS = "innfeed.conf", "newsfeeds"
_LOOKS_LIKE = {
    INNFEED_CONF: re.compile(
        r"(?im)^[ \t]*+(?:(?:peer|group)[ \t]++[^\s{]++\s*+\{|(?:max-connections|news-spool|streaming)[ \t]*+:)"
    ),
    NEWSFEEDS: re.compile(r"(?m)^ME[/:\\]|:(?:[^:\n]*,)?T[cfmlpx]\b"),
}
_COMMENT = re.compile(r"(?m)^[ \t]*+#.*")
_INCOMING_KEYS = frozenset({"hostname", "patterns", "hold-time", "noresendid", "resendid", "nolist"})
"""Keys of incoming.conf, which has the syntax of innfeed.conf but lists the peers that feed the server."""


def kind_of(path: Path, text: str) -> str:
    """Identify a file as innfeed.conf or newsfeeds by its content, or else its name. Return "" if it is neither."""
    content = _COMMENT.sub("", text)
    named = [kind for kind in _LOOKS_LIKE if kind in path.name.lower()]
    alike = [kind for kind in (*named, *_LOOKS_LIKE) if _LOOKS_LIKE[kind].search(content)]
    return next(iter(alike + named), "")


def _check_kind(path: Path, conf: InnfeedConf) -> None:
    """Raise `MigrationError` if a file that was parsed as innfeed.conf is really another of INN's files.

    This can happen with files that have the same syntax, such as incoming.conf.
    """
    settings = [setting for scope in conf.scopes for setting in scope.settings.values()]
    foreign = next((setting.location for setting in settings if setting.key in _INCOMING_KEYS), None)
    if "incoming.conf" in path.name or (foreign and not any(setting.key == "ip-name" for setting in settings)):
        problem = "this is an incoming.conf, which lists the peers that feed INN: import innfeed.conf instead"
        raise MigrationError(foreign or conf.top.location, problem)
    if (
        settings
        and not conf.peers
        and not any(setting.key in KEYS.keys() - {"bindaddress", "bindaddress6"} for setting in settings)
    ):
        raise MigrationError(settings[0].location, "has no peer and no key of innfeed.conf: check that it is that file")


@dataclass(frozen=True)
class Migration:
    """The manifests generated from INN's configuration files, with reports of the settings that were not converted."""

    service: list[Manifest]
    """The Outfeed and its Spill."""
    peers: list[PeerManifest]
    """The peers that could be converted."""
    notes: list[Note]
    """Everything that could not be converted, in file order."""

    def service_yaml(self) -> str:
        """Render the Outfeed and its Spill."""
        return dump_manifests(self.service)

    def peers_yaml(self) -> str:
        """Render the Peerfeeds, each preceded by its notes as comments."""
        parts = ["".join(f"# {note}\n" for note in peer.notes) + dump_manifests([peer.manifest]) for peer in self.peers]
        return "---\n".join(parts)

    def secrets_yaml(self) -> str:
        """Render the Secrets that the Peerfeeds refer to; empty if there are none."""
        return dump_manifests(peer.secret for peer in self.peers if peer.secret)


def migrate(files: Sequence[tuple[Path, str]], outfeed: str, load: Callable[[Path], str]) -> Migration:
    """Translate an innfeed.conf, a newsfeeds file, or one of each, into an Outfeed and its Peerfeeds.

    `files` holds (path, text) pairs that `kind_of` recognizes, and `load` reads included files. Raises
    `MigrationError`, and any error from `load`.
    """
    conf: InnfeedConf | None = None
    feeds: Newsfeeds | None = None
    for path, text in files:
        kind = kind_of(path, text)
        if conf is None and kind == INNFEED_CONF:
            conf = read_innfeed_conf(path, text, load)
            _check_kind(path, conf)
        elif feeds is None and kind == NEWSFEEDS:
            feeds = read_newsfeeds(str(path), text)
        else:
            raise MigrationError(SourceLocation(str(path), 1), f"is a second {kind}: import one server at a time")
    translation = Translator(conf, feeds).translate()
    peers = list(peer_manifests(translation.drafts, outfeed))
    notes = [*translation.notes, *(note for peer in peers for note in peer.notes)]
    # The notes on a newsfeeds file already say why its entries were skipped.
    if files and not translation.drafts and not (feeds and notes):
        reason = "no peer was found: check that these are the files of the running server"
        notes.append(Note(SourceLocation(str(files[0][0]), 1), "peers", reason))
    order = {str(path): number for number, (path, _) in enumerate(files)}
    notes.sort(key=lambda note: (order.get(note.location.file, len(order)), note.location))
    return Migration(outfeed_manifests(outfeed), [peer for peer in peers if peer.manifest], notes)
