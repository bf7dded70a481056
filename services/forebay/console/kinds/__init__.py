"""Defines `KINDS`, the kinds of object that the web console shows, in the order of its navigation menu."""

from forebay.console.kinds import (
    announcer,
    backup,
    compaction,
    conduit,
    detached,
    outfeed,
    peer,
    queue,
    router,
    shovel,
    spill,
    store,
)
from forebay.console.kinds.plain import with_plain_kinds

KINDS = with_plain_kinds(
    store.STORE,
    queue.QUEUE,
    outfeed.OUTFEED,
    peer.PEER,
    announcer.ANNOUNCER,
    announcer.FORWARDER,
    router.ROUTER,
    router.LINK,
    conduit.NODE,
    conduit.SUBSCRIPTION,
    shovel.SHOVEL,
    spill.SPILL,
    compaction.COMPACTION,
    backup.BACKUP,
    detached.DETACHED,
)
