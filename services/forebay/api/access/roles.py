"""Lists the gRPC methods that each access role allows, for each kind of service.

It also lists the methods that Forebay's own resources, such as Shovels, call. The lists name every method and have no
globs, so that nobody gains access to a new method by accident.
"""

from collections.abc import Mapping

from forebay.api.access.methods import ATTACH_TO_RECEIVE, ATTACH_TO_SEND

Methods = tuple[str, ...]

ROLE_PREFIX = "role/"
SENDER = "role/sender"
RECEIVER = "role/receiver"
VIEWER = "role/viewer"

_STORE = "forebay.store.v1.StoreService"
_OUTFEED = "forebay.outfeed.v1.OutfeedService"
_OUTCOME_LOG = "forebay.outfeed.v1.OutcomeLogService"
_ANNOUNCER = "forebay.announcer.v1.AnnouncerService"
_ROUTER = "forebay.router.v1.RouterService"
_CONDUIT = "forebay.conduit.v1.ConduitService"


def _methods(service: str, names: str) -> Methods:
    return tuple(f"{service}/{name}" for name in names.split())


_STATUS = _methods("forebay.config.v1.ConfigService", "GetStatus")
_VIEW_STORAGE = _methods("forebay.lifecycle.v1.LifecycleService", "ListDetached ListLosses")
_BACK_UP = _methods("forebay.backup.v1.BackupService", "Backup")
_READ_BY_POSITION = _methods(_STORE, "ClaimQueue GetPositions ReadRange CommitPositions ReleaseQueue")
_READ_OUTCOMES = _methods(_OUTCOME_LOG, "ListOutcomeFiles ReadOutcomeFile ReleaseOutcomeFiles")
_DECLARE = _methods(_CONDUIT, "Attach DeclareResource DeclareSelection DeclareBinding DeclareToken Undeclare")
_PUBLISH_SAMPLES = _methods(_CONDUIT, "DeclarePublisher Publish GetPublisher DrainPublisher")
_CONSUME_SAMPLES = _methods(_CONDUIT, "CreateSubscription GetSubscription Consume Acknowledge")

ROLES: Mapping[str, Mapping[str, Methods]] = {
    "Store": {
        SENDER: _methods(_STORE, "Publish Send GetPublisher GetQueue"),
        RECEIVER: (
            *_methods(_STORE, "Consume Get Browse Find DeleteMessages ReplayFailed Trace GetQueue"),
            *_READ_BY_POSITION,
        ),
        VIEWER: (
            *_methods(_STORE, "GetStore ListQueues GetQueue GetPublisher ListExchanges ListBindings"),
            *_methods(_STORE, "ListConnections ListClientEvents ListSessions ListRetained"),
            *_VIEW_STORAGE,
            *_STATUS,
        ),
    },
    "Outfeed": {
        SENDER: _methods(_OUTFEED, "Offer Explain ListPeers"),
        RECEIVER: _READ_OUTCOMES,
        VIEWER: (
            *_methods(_OUTFEED, "Explain ListPeers WatchPeers ListDeadLetters ListRefusals"),
            *_VIEW_STORAGE,
            *_STATUS,
        ),
    },
    "Announcer": {
        SENDER: _methods(_ANNOUNCER, "Announce Scrape"),
        RECEIVER: _methods(_ANNOUNCER, "Scrape"),
        VIEWER: (*_methods(_ANNOUNCER, "Scrape ListForwarders GetQueue ListSwarms"), *_STATUS),
    },
    "Router": {
        SENDER: (ATTACH_TO_SEND, *_methods(_ROUTER, "Send Request")),
        RECEIVER: (ATTACH_TO_RECEIVE, *_methods(_ROUTER, "Subscribe")),
        VIEWER: (*_methods(_ROUTER, "GetRouter ListThreads ListAlarms WatchAlarms"), *_STATUS),
    },
    "ConduitNode": {
        SENDER: (*_DECLARE, *_PUBLISH_SAMPLES, *_methods(_CONDUIT, "Answer")),
        RECEIVER: (
            *_DECLARE,
            *_methods(_CONDUIT, "DeclareSubscriber Subscribe ReportProgress Pull Query"),
            *_CONSUME_SAMPLES,
        ),
        VIEWER: (
            *_methods(_CONDUIT, "GetNode WatchPeers ListDeclarations ListSubscriptions GetSubscription"),
            *_STATUS,
        ),
    },
    "Shovel": {VIEWER: (*_methods("forebay.shovel.v1.ShovelService", "GetShovel"), *_STATUS)},
}

RESOURCE_METHODS: Mapping[str, Mapping[str, Methods]] = {
    "Store": {
        "Shovel": _methods(_STORE, "Publish Consume GetQueue"),
        "Compaction": (*_methods(_STORE, "Publish GetPublisher"), *_READ_BY_POSITION),
        "ScheduledBackup": _BACK_UP,
    },
    "Outfeed": {"Shovel": _methods(_OUTFEED, "Offer"), "Compaction": _READ_OUTCOMES, "ScheduledBackup": _BACK_UP},
    "Announcer": {},
    "Router": {"Shovel": _methods(_ROUTER, "Attach")},
    "ConduitNode": {"Shovel": (*_methods(_CONDUIT, "Attach Undeclare"), *_PUBLISH_SAMPLES, *_CONSUME_SAMPLES)},
    "Shovel": {},
}
"""The gRPC methods that Forebay's own resources may call through an access rule for `@forebay`.

The first key is the kind of the called service, and the second is the kind of the caller.
"""
FOREBAY_RULES = 1 + max(map(len, RESOURCE_METHODS.values()))
"""The largest number of access rules that can replace one rule for `@forebay`.

There is one for each kind of caller, and one for the kubectl plugin.
"""
