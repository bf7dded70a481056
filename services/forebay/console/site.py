"""Maps the console's URLs to pages and actions. Requests are authenticated before they get here."""

import asyncio
import secrets
import time
from collections.abc import Awaitable, Callable, Mapping
from http import HTTPStatus
from typing import Any

import structlog
from aiohttp import web

from forebay.api.serialization import dump_manifests
from forebay.common.errors import DeadlineExceededError, ForebayError, UnavailableError
from forebay.common.printable import printable_line
from forebay.console import pages
from forebay.console.formats import redact
from forebay.console.forms import Form
from forebay.console.guard import MAX_FORM_BYTES
from forebay.console.kind import Action, Call, Download, Outcome
from forebay.console.kinds import KINDS
from forebay.console.metrics import DEFAULT_SPAN, SPANS
from forebay.console.model import Item, Snapshot
from forebay.console.monitor import Monitor
from forebay.console.rendering import load_assets, make_environment
from forebay.console.session import DENIED, describe
from forebay.console.source import ConsoleError, Problem, Ref, Source
from forebay.console.topology import diagrams
from forebay.console.urls import item_url

QUERY_TIMEOUT = 5.0
ACTION_TIMEOUT = 30.0
MAX_NOTICES = 100
NOTICE_SECONDS = 30.0
"""Seconds for which a confirmation is shown. Later, somebody else may have undone the action."""
UNKNOWN_OUTCOME = "The action may or may not have taken effect: check before you repeat it."

log = structlog.stdlib.get_logger(__name__)


class ConsoleSite:
    """The pages and actions of one installation."""

    def __init__(self, source: Source, csrf_token: str) -> None:
        self._monitor = Monitor(source, KINDS)
        self._assets = load_assets()
        self._templates = make_environment()
        self._templates.globals |= {"assets": self._assets, "installation": source.title, "csrf": csrf_token}
        self._templates.globals["max_form_bytes"] = MAX_FORM_BYTES
        self._notices: dict[str, tuple[float, str]] = {}
        """The confirmation messages of recent user actions, each with its time, keyed by a random ID.

        The URL of the page that shows a message contains only the ID. A crafted link therefore cannot make the console
        show arbitrary text.
        """

    async def close(self) -> None:
        """Stop polling."""
        await self._monitor.close()

    async def handle(self, request: web.Request) -> web.StreamResponse:
        """Answer an authenticated HTTP request with a page, a static file or the result of an action."""
        path = [part for part in request.rel_url.parts[1:] if part]
        if request.method not in ("GET", "HEAD") and not (request.method == "POST" and len(path) == 5):
            raise web.HTTPMethodNotAllowed(request.method, ["GET", "HEAD"])
        if len(path) == 2 and path[0] == "static" and (asset := self._assets.get(path[1])):
            headers = {"Cache-Control": "private, max-age=31536000, immutable"}
            return web.Response(body=asset.content, content_type=asset.content_type, charset="utf-8", headers=headers)
        snapshot = await self._monitor.snapshot()
        match path:
            case []:
                return self._render(request, snapshot, "overview", diagrams=diagrams(snapshot, KINDS))
            case ["problems"]:
                return self._render(request, snapshot, "list", table=pages.problem_table(snapshot))
            case ["search"]:
                return self._render(request, snapshot, "list", table=pages.all_items_table(snapshot))
            case ["r", kind] if kind in KINDS:
                table = pages.item_table(KINDS[kind], snapshot.of(kind), with_owner=True)
                return self._render(request, snapshot, "list", table=table)
            case ["r", kind, namespace, name, *rest] if item := snapshot.items.get(Ref(kind, namespace, name)):
                if not rest:
                    return await self._item_page(request, snapshot, item)
                if action := next((known for known in KINDS[kind].actions if [known.name] == rest), None):
                    return await self._action_page(request, snapshot, item, action)
        return self._render(request, snapshot, "missing", HTTPStatus.NOT_FOUND)

    async def _item_page(self, request: web.Request, snapshot: Snapshot, item: Item) -> web.Response:
        kind = KINDS[item.ref.kind]
        queries = kind.queries if item.data is not None else ()
        answers = await asyncio.gather(*(self._call(item, query, {}, read_only=True) for query in queries))
        span = request.query["span"] if request.query.get("span") in SPANS else DEFAULT_SPAN
        return self._render(
            request,
            snapshot,
            "item",
            item=item,
            kind=kind,
            actions=[action for action in kind.actions if item.data is not None and action.offered(item)],
            charts=pages.charts(kind, item.history, span, time.time()) if item.history else [],
            spans=SPANS,
            span=span,
            sections=[*pages.item_sections(item, snapshot, KINDS), *answers, *pages.item_details(item, kind)],
            spec=dump_manifests([redact(item.resource.spec)]) if item.resource else "",
        )

    async def _action_page(self, request: web.Request, snapshot: Snapshot, item: Item, action: Action) -> web.Response:
        is_post = request.method == "POST"
        submitted = await request.post() if is_post else request.query
        values = {**action.initial(item), **{key: text for key, text in submitted.items() if isinstance(text, str)}}
        outcome: Outcome | Problem = []
        if action.read_only:
            outcome = await self._call(item, action.run, values, read_only=True)
        elif is_post:
            outcome = await self._perform(item, action, values)
        if isinstance(outcome, str):
            raise web.HTTPSeeOther(await self._confirm(item, action, outcome))
        if isinstance(outcome, Download):
            headers = {"Content-Disposition": f'attachment; filename="{outcome.name}"'}
            return web.Response(body=outcome.content, content_type="application/octet-stream", headers=headers)
        form: dict[str, Any] = {"item": item, "kind": KINDS[item.ref.kind], "action": action, "values": values}
        form["subject"] = action.subject and await self._call(item, action.subject, values, read_only=True)
        form["counted"] = None
        if action.count and (submitted or not action.fields):
            counted = await self._call(item, action.count, values, read_only=True, seconds=ACTION_TIMEOUT)
            if isinstance(counted, Problem):
                outcome = outcome or counted
            else:
                form["counted"] = counted
        if isinstance(outcome, Problem):
            status = HTTPStatus.FORBIDDEN if outcome.reason == DENIED else HTTPStatus.BAD_REQUEST
            return self._render(request, snapshot, "action", status, error=outcome, sections=[], **form)
        return self._render(request, snapshot, "action", HTTPStatus.OK, error=None, sections=outcome, **form)

    async def _perform(self, item: Item, action: Action, values: Mapping[str, str]) -> Outcome | Problem:
        label = printable_line(item.label)
        if action.destructive and values.get("confirm", "").strip() != label.strip():
            return describe(item.ref, ConsoleError("Nothing was deleted", f"To confirm, type {label}."))
        outcome = await self._call(item, action.run, values, read_only=False)
        failed = isinstance(outcome, Problem)
        log.info("console action", action=action.name, kind=item.ref.kind, name=item.ref.name, failed=failed)
        return outcome

    async def _call[T](
        self,
        item: Item,
        work: Callable[[Call], Awaitable[T]],
        values: Mapping[str, str],
        *,
        read_only: bool,
        seconds: float = 0,
    ) -> T | Problem:
        """Run the query or action `work` against the service that hosts `item`, with a timeout.

        Return its result, or a `Problem` that describes the failure.
        """
        timeout = seconds or (QUERY_TIMEOUT if read_only else ACTION_TIMEOUT)
        remedy = "" if read_only else UNKNOWN_OUTCOME
        watcher = self._monitor.watchers.get(item.service)
        try:
            if watcher is None:
                raise ConsoleError(f"{item.service.kind} {item.service.name} does not exist")
            async with watcher.session(shared=read_only) as session, asyncio.timeout(timeout):
                try:
                    return await work(Call(item, session, Form(values)))
                except (UnavailableError, DeadlineExceededError) as error:
                    return session.explain(error)._replace(remedy=remedy)
                except ForebayError as error:
                    return session.explain(error)
        except TimeoutError:
            return describe(item.service, ConsoleError(f"no response within {timeout:g} s", remedy))
        except ForebayError as error:
            return describe(item.service, error)

    async def _confirm(self, item: Item, action: Action, notice: str) -> str:
        """Store an action's confirmation text, and return the URL of the page that shows it."""
        if watcher := self._monitor.watchers.get(item.service):
            await watcher.refresh()
        key = secrets.token_hex(6)
        self._notices = dict([*self._notices.items(), (key, (time.monotonic(), notice))][-MAX_NOTICES:])
        exists = not action.removes_item and item.ref in (await self._monitor.snapshot()).items
        return item_url(item.ref if exists else item.service, notice=key)

    def _render(
        self, request: web.Request, snapshot: Snapshot, name: str, status: int = HTTPStatus.OK, **content: Any
    ) -> web.Response:
        query = {key: value for key, value in request.query.items() if key != "notice"}

        def url_with(changes: Mapping[str, object]) -> str:
            merged = {key: str(value) for key, value in (query | dict(changes)).items() if value != ""}
            return str(request.rel_url.with_query(merged))

        since, notice = self._notices.get(request.query.get("notice", ""), (0.0, ""))
        text = self._templates.get_template(f"{name}.html").render(
            snapshot=snapshot,
            loading=self._monitor.is_loading,
            navigation=pages.navigation(snapshot, KINDS),
            path=request.path,
            query=query,
            url_with=url_with,
            notice=notice if time.monotonic() < since + NOTICE_SECONDS else "",
            **content,
        )
        return web.Response(text=text, status=status, content_type="text/html")
