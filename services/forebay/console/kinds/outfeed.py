"""Console page for an Outfeed.

It shows totals over all peers. Its forms submit an article, or show which peers would receive one.
"""

from forebay.client.outfeed.client import OutfeedClient
from forebay.console.formats import enum_label
from forebay.console.forms import Field
from forebay.console.kind import Action, Call, Kind
from forebay.console.kinds.detached import observe_detached
from forebay.console.kinds.peer import PEER, peer_item
from forebay.console.metrics import Metric
from forebay.console.model import Item, totals
from forebay.console.session import Session
from forebay.console.source import ConsoleError
from forebay.console.urls import item_url
from forebay.console.widgets import Badge, Cell, Code, Facts, Link, Section, Table
from forebay.pb.outfeed.v1 import outfeed_pb2 as pb
from forebay.runtime.monitoring.status_page import Health

ARTICLE = Field("article", "Article", "Headers, an empty line and the body.", required=True, multiline=True)
SUBJECT = ARTICLE._replace(hint="An article, only its headers, or the <message-id> of a stored article.")
VERDICTS = {pb.OUTCOME_ACCEPTED: Health.OK, pb.OUTCOME_REJECTED: Health.FAILED}


async def observe(session: Session) -> list[Item]:
    """Fetch an Outfeed's status, and return the display state of the Outfeed and its peers.

    The result also covers the data that is kept for removed peers.
    """
    listed = await session.attempt(session.client(OutfeedClient).peers())
    peers = [peer_item(session.service, status) for status in listed or ()]
    values = {} if listed is None else totals(peers, SUMMED) | {"peers": len(peers)}
    return [Item(session.service, Health.OK, "running", values, listed), *peers, *await observe_detached(session)]


def article_bytes(text: str) -> bytes:
    """Convert pasted text to the bytes of a Usenet article, with CRLF line endings. The text may lack a body."""
    text = text.lstrip("\ufeff\n")
    whole = text if "\n\n" in text else text.rstrip("\n") + "\n\n"
    return (whole.removesuffix("\n") + "\n").replace("\n", "\r\n").encode()


async def explain(call: Call) -> list[Section]:
    """Show which peers would receive an article."""
    client, text = call.session.client(OutfeedClient), call.form.text(SUBJECT)
    if text.strip().startswith("<") and "\n" not in text.strip():
        response = await client.explain_stored(text.strip())
    else:
        response = await client.explain(article_bytes(text))
    verdict = Badge(enum_label(pb.Outcome, response.outcome), VERDICTS.get(response.outcome, Health.WARNING))
    rows: list[list[Cell]] = [
        [
            Link(decision.peer, item_url(call.item.ref.sibling(PEER.name, decision.peer))),
            Badge("wanted", Health.OK) if decision.wanted else Badge("excluded", Health.IDLE),
            Code(decision.rule),
            decision.detail,
        ]
        for decision in response.peers
    ]
    return [
        Facts("Verdict", {"Outcome": verdict, "Message ID": Code(response.message_id), "Reason": response.reason}),
        Table("Peers", ["Peer", "Decision", "Rule", "Detail"], rows, "No peer was considered.", interactive=False),
    ]


async def offer(call: Call) -> str:
    """Submit the Usenet article in the form to an Outfeed, and return the confirmation text."""
    article = article_bytes(call.form.text(ARTICLE))
    [verdict] = [reply async for reply in call.session.client(OutfeedClient).offer([article])]
    if verdict.outcome != pb.OUTCOME_ACCEPTED:
        reason = verdict.reason or enum_label(pb.Outcome, verdict.outcome)
        raise ConsoleError(f"the article was not accepted: {reason}", "Explain shows the decision for each peer.")
    return "The Outfeed accepted the article."


SUMMED = [metric for metric in PEER.metrics if metric.unit != "seconds"]

OUTFEED = Kind(
    "Outfeed",
    "Outfeeds",
    metrics=(Metric("peers", "Peers"), *SUMMED),
    summary=("waiting",),
    observe=observe,
    actions=(
        Action(
            "explain",
            "Explain an article",
            explain,
            "Show which peers would receive an article, and why the others would not. Nothing is stored or sent.",
            [SUBJECT],
        ),
        Action("offer", "Offer an article", offer, "Send an article to the peers that want it.", [ARTICLE]),
    ),
)
