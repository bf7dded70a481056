"""Classes that describe how the web console polls, displays and administers one kind of resource."""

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
    """The argument of a console function that calls a service, to build a page section or run an action.

    It holds the displayed object, the session with its service, and the submitted form values.
    """

    item: Item
    session: Session
    form: Form


class Download(NamedTuple):
    """A file that an action returns for the browser to download."""

    name: str
    content: bytes


class Caution(str):
    """A confirmation text that is shown as a warning, because the action has not done all that the user may expect."""

    __slots__ = ()


class Counted(NamedTuple):
    """The number of messages that a form selects, with a remark for the user."""

    number: int
    note: str = ""
    ends: Sequence[int] = ()
    """The positions at which the queue ended when it was counted. `run` reads them with `Form.ends`."""
    uid: str = ""
    """The UID of that queue. One that is created again has another, and uses the same positions."""


Outcome = str | Sequence[Section] | Download
"""The result of an action: a confirmation text, page sections to show below the form, or a file to download."""


@dataclass(frozen=True)
class Action:
    """An operation that a user can run from the page of a resource, such as purging a queue."""

    name: str
    label: str
    run: Callable[[Call], Awaitable[Outcome]]
    description: str = ""
    """The help text shown above the action's form. If it is empty, the action runs as soon as its button is pressed."""
    fields: Sequence[Field] = ()
    initial: Callable[[Item], Mapping[str, str]] = lambda _: {}
    """A function that returns the initial values of the form's fields for an item."""
    destructive: bool = False
    """Whether the user must confirm the action by typing the item's name."""
    subject: Callable[[Call], Awaitable[Section]] | None = None
    """A function that describes what the form would act on, if that is not the item itself."""
    count: Callable[[Call], Awaitable[Counted]] | None = None
    """A function that counts the selected messages before the action is offered. `run` reads `Form.expected`."""
    removes_item: bool = False
    """Whether the item disappears soon afterward, so that the confirmation belongs on its service's page."""
    read_only: bool = False
    """Whether the action changes nothing, and so runs on a GET request."""
    offered: Callable[[Item], bool] = lambda _: True
    """A function that decides whether the page of a resource shows the button for this action.

    It is called with the resource's polled state.
    """


@dataclass(frozen=True)
class Kind:
    """Describes how the console polls and shows one kind of resource or service part, such as a queue.

    A resource kind without such a description in `KINDS` gets a generic page.
    """

    name: str
    title: str
    """The kind's plural display name, for the navigation and tables."""
    metrics: Sequence[Metric] = ()
    summary: Sequence[str] = ()
    """Keys of the one or two metrics that are shown in an item's box in the topology diagram."""
    observe: Callable[[Session], Awaitable[Sequence[Item]]] | None = None
    """A function that polls a service, and returns an `Item` for it and for each of its parts, such as queues.

    Only kinds that are services have this function.
    """
    owners: Sequence[str] = ()
    """The kinds of services that contain objects of this kind, such as `Store` for a queue. Empty for a service."""
    derive: Callable[[Resource, Mapping[Ref, Item]], Item] | None = None
    """A function that builds the console `Item` of a resource that cannot be polled itself, such as a Spill.

    It gets the items that were polled from the services.
    """
    facts: Callable[[Item], Mapping[str, Cell]] = lambda _: {}
    """A function that returns the label-value pairs for the Details section of a polled resource's page."""
    tables: Callable[[Item, Snapshot], Iterable[Section]] = lambda *_: ()
    """A function that builds sections of a resource's page from polled data, without calling the service.

    It must also handle a resource for which no service has reported any data.
    """
    queries: Sequence[Callable[[Call], Awaitable[Section]]] = ()
    """Functions that each call the service to build one section of a resource's page.

    If one fails, the other sections are still shown.
    """
    actions: Sequence[Action] = ()
    edges: Callable[[Item, Snapshot], Iterable[Edge]] = lambda *_: ()
    """A function that returns a resource's connections in the topology diagram.

    It leaves out the arrow from the service that contains the resource.
    """
    flow: str = ""
    """Key of the rate metric that labels this kind's arrows in the topology diagram.

    Such an arrow leads from a service to an object that it contains, such as from a Store to a queue.
    """
    in_topology: bool = True
