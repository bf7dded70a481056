"""Differential test: imported Peerfeeds select the articles that a real innd selects for the same newsfeeds file."""

from pathlib import Path

import pytest

from forebay.api import read_objects
from forebay.migration.inn.migration import migrate
from forebay.outfeed.incoming.article import ArticleLimits, parse
from forebay.outfeed.incoming.routing import Routing
from forebay.outfeed.peering.peer_options import rules
from support.outfeed.articles import compose_article
from support.outfeed.nntp import NntpSender

pytestmark = pytest.mark.slow
GROUPS = ["de.talk", "de.test", "comp.lang.c", "alt.binaries.x", "local.news"]
GROUPS += [f"control.{verb}" for verb in ("newgroup", "rmgroup", "checkgroups")]
PATTERNS = ["*", "", "!*,de.*", "de.*,!de.test", "*,@alt.binaries.*", "*,!local.*", "*,!local.*,!control,!control.*"]
PATTERNS += ["de.*,control,control.*", "control.cancel", "control", "*,@control.*", "de.t[a-d]??", "*,@$DE", "$DE,!*"]
PATTERNS += ["@*,de.*", "local.*", "*/world", "*/!local", "*/de,!world", "*/!inside,!de", "de.*,\\\n\n\tcomp.*"]
FLAGS = ["H", "H0", "H2", "H3", "H4", "H5", "G", "G0", "G2", "U", "U0", "U2", "C", "C6", "Ac", "AC", "Ad", "Acd", "Aj"]
FLAGS += ["<", "<0", "<600", ">600", "Q1/2", "Q2-3/5_4", "Q@1/3", "Q1/4,Q3/4"]
FLAGS += ["O*.example", "O@bad.example/*", "O*/!bad.example", "AO,Ogood.*"]
ENTRIES = [f"p{number}:{patterns}:Tm" for number, patterns in enumerate(PATTERNS)]
ENTRIES += [f"f{number}:*:{flags},Tm" for number, flags in enumerate(FLAGS)]
ENTRIES += ["a.example:*:Tm", "b.example:*:Ap,Tm", "x/B.example,c.example:*:Tm"]
NEWSFEEDS = "$DE=de.talk,de.test\nearly:de.*:Tm:innfeed!\nME:{me}::\ninnfeed!:!*:Tc,Wnm*:{innfeed}\n" + "".join(
    f"{entry}:innfeed!\n" for entry in ENTRIES
)
PATHS = ["x", "a.example!x", "B.Example!a.example!x", "q!!a.example!x", "q!.POSTED.2001:db8::1!x", "q!\r\n r!x"]
PATHS += ["q!user@c.example", "q r!x!", ".POSTED!not-for-mail"]
CONTROLS = ["cancel <gone@forebay.example>", "newgroup de.new", "RMGROUP de.old", "checkgroups", "sendsys"]
CROSSPOSTS = ["de.talk,de.test", "de.talk,alt.binaries.x", "de.test comp.lang.c local.news"]
HEADERS = [
    *({"Newsgroups": groups} for groups in [*GROUPS[:5], *CROSSPOSTS]),
    *({"Newsgroups": groups, "Control": control} for groups in GROUPS[:5] for control in CONTROLS),
    *({"Path": path} for path in PATHS),
    *({"Distribution": value} for value in ("world", "local", "de,local", "", "world de")),
    *({"Newsgroups": CROSSPOSTS[0], "Followup_To": value} for value in ("poster", "de.talk", "a,b,c")),
    *({"Injection_Info": f"{site}; logging-data=1"} for site in ("good.example", "bad.example", "other.test")),
    {"X_Trace": "good.example 123"},
    # One byte apart, so that some article has exactly the size in the flags.
    *({"body": b"x" * size + b"\r\n"} for size in range(300, 400)),
]


@pytest.mark.parametrize("me", ["", "*,@*.test/!inside"])
async def test_imported_peerfeeds_select_the_same_articles_as_innd(inn, me):
    script = inn.directory / "innfeed"
    script.write_text("#!/bin/sh\nexec cat >/dev/null\n")
    script.chmod(0o755)
    newsfeeds = NEWSFEEDS.format(me=me, innfeed=script)
    for group in GROUPS:
        await inn.ctlinnd("newgroup", group)
    (inn.directory / "etc/newsfeeds").write_text(newsfeeds)
    await inn.ctlinnd("reload", "newsfeeds", "test")
    articles = [compose_article(f"routed{number}", **headers) for number, headers in enumerate(HEADERS)]
    async with NntpSender(inn.port) as sender:
        await sender.command(b"MODE STREAM")
        assert {reply[:3] for reply in await sender.take_this(articles)} == {b"239"}
    # Each line of the log holds the article's size and the sites that it was sent to.
    logged = {line.message_id: line.detail.split() for line in await inn.log() if line.sign == "+"}
    assert "600" in {words[0] for words in logged.values()}

    migration = migrate([(Path("newsfeeds"), newsfeeds)], "hub", Path.read_text)
    _, _, *peers = (
        each.resource for each in read_objects([*migration.service, *(p.manifest for p in migration.peers)])
    )
    assert not any(peer.spec.pause for peer in peers)
    routing = Routing(rules(peer.spec, number) for number, peer in enumerate(peers))
    stored, differences = inn.stored(), []
    for headers, (message_id, _) in zip(HEADERS, articles, strict=True):
        article = parse(stored[message_id], limits=ArticleLimits(), wire=True)
        chosen = {peers[number].metadata.name for number, refusal in routing.explain(article) if refusal is None}
        assert routing.route(article).bit_count() == len(chosen)
        if different := chosen ^ set(logged[message_id][1:]):
            differences.append((sorted(different), headers))
    # Unlike innd, a Peerfeed does not take the last entry of Path, which the poster chooses, for its site.
    assert differences == [(["x"], {"Path": path}) for path in PATHS if _ends_with_site_x(path)]


def _ends_with_site_x(path):
    return path.rstrip("!").endswith("x") and "B.Example" not in path  # that name excludes the site anyway
