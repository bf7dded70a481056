"""Describes how the console observes, shows and administers one kind of resource."""

from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from forebay.console.forms import Field, Form
from forebay.console.metrics import Metric
from forebay.console.model import Edge, Item, Snapshot
from forebay.console.session import Session
from forebay.console.source import Ref, Resource
from forebay.console.widgets import Cell, Section


class Call(NamedTuple):
    """The context in which a section or an action calls a service."""

    item: Item
    session: Session
    form: Form


class Download(NamedTuple):
    """A file to save."""

    name: str
    content: bytes


Outcome = str | Sequence[Section] | Download
"""A confirmation to show on the item's page, content to show below the form, or a file."""


@dataclass(frozen=True)
class Action:
    """Something that a user can do with an item."""

    name: str
    label: str
    run: Callable[[Call], Awaitable[Outcome]]
    description: str = ""
    """Shown above the form. An action without one runs as soon as its button is pressed."""
    fields: Sequence[Field] = ()
    initial: Callable[[Item], Mapping[str, str]] = lambda _: {}
    """Initial values of the fields."""
    destructive: bool = False
    """Whether the user must confirm it by typing the item's name."""
    read_only: bool = False
    """Whether it changes nothing, and so runs on GET."""
    offered: Callable[[Item], bool] = lambda _: True
    """Whether an observed item's page has a button for it."""


@dataclass(frozen=True)
class Kind:
    """A kind of item. A resource kind gets a plain page, unless `KINDS` lists a description of it."""

    name: str
    title: str
    """Plural, for the navigation and tables."""
    metrics: Sequence[Metric] = ()
    summary: Sequence[str] = ()
    """Keys of the one or two metrics that the topology shows."""
    observe: Callable[[Session], Awaitable[Sequence[Item]]] | None = None
    """For a service: poll it, and return its own item followed by those that it runs."""
    owners: Sequence[str] = ()
    """For a kind that services run: their kinds."""
    derive: Callable[[Resource, Mapping[Ref, Item]], Item] | None = None
    """For a kind without an API: build its item from the resource and the observed items."""
    facts: Callable[[Item], Mapping[str, Cell]] = lambda _: {}
    """Details of an observed item."""
    tables: Callable[[Item, Snapshot], Iterable[Section]] = lambda *_: ()
    """Sections that need no call. The item may be unobserved."""
    queries: Sequence[Callable[[Call], Awaitable[Section]]] = ()
    """Sections that call the service. Each fails on its own."""
    actions: Sequence[Action] = ()
    edges: Callable[[Item, Snapshot], Iterable[Edge]] = lambda *_: ()
    """Paths of messages other than the one from its service."""
    flow: str = ""
    """Key of the metric that is the rate from its service to it."""
    in_topology: bool = True
