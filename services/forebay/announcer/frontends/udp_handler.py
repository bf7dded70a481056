"""Handles UDP tracker packets (BEP 15). It does no I/O.

To prevent amplification attacks, a response is never larger than the request until the sender has proved its address
with a connection id.
"""

import asyncio
from collections.abc import Iterable
from functools import partial

from forebay.announcer.announce import Announce
from forebay.announcer.errors import RefusedError, RequestError
from forebay.announcer.frontends.announce_handler import AnnounceHandler, AnnounceSettings, RequestCounters
from forebay.announcer.swarms.swarm import Swarm
from forebay.announcer.wire.connection_id import ConnectionIds
from forebay.announcer.wire.udp_packet import (
    ANNOUNCE,
    ANNOUNCED,
    CONNECT,
    MAGIC,
    MAX_PEERS,
    MIN_ANNOUNCE_BYTES,
    MIN_SCRAPE_BYTES,
    NO_KEY,
    REFRESH,
    REQUEST,
    SCRAPE,
    announce_response,
    connect_response,
    error_response,
    read_announce,
    read_scrape,
    read_via,
    scrape_response,
    stated_address,
)

_HEADER_BYTES = REQUEST.size
_MIN_BYTES = {ANNOUNCE: MIN_ANNOUNCE_BYTES, SCRAPE: MIN_SCRAPE_BYTES}
_FEWEST_MAX_PEERS = min(MAX_PEERS.values())


class UdpHandler:
    """Builds the response to each packet. Addresses are packed; times are monotonic seconds."""

    def __init__(self, handler: AnnounceHandler, ids: ConnectionIds) -> None:
        self.counters = RequestCounters()
        self._handler = handler
        self._ids = ids

    @property
    def pause(self) -> asyncio.Future[None] | None:
        """A future that completes when UDP packets may be read again, or None if reading is not paused."""
        return self._handler.backpressure.pause

    def handle_refreshes(self, packets: Iterable[tuple[bytes, bytes]], now: float) -> list[bytes | None]:
        """Answer the periodic announces of known, unchanged clients in a batch of UDP packets.

        This fast path gives responses equivalent to those of `handle`. The result has one item per packet. The item is
        None if the packet needs full handling, as an announce that must be forwarded does. The caller must then pass
        that packet to `handle`. The packets of one torrent are still processed in their original order.

        The code is one flat loop, because function calls and temporary objects would cost more than the work itself.
        """
        handler, is_valid, verified = self._handler, self._ids.is_valid, self._ids.verified(now).get
        get_swarm, permits, is_due, random = (
            handler.table.get,
            handler.access.permits,
            handler.is_due,
            handler.table.random,
        )
        interval, default, maximum = handler.settings.interval, handler.settings.numwant, handler.settings.max_numwant
        trusted = handler.trusted_clients
        has_forwarders = bool(handler.forwarders)
        unpack, pack = REFRESH.unpack_from, ANNOUNCED.pack
        responses: list[bytes | None] = []
        append = responses.append
        changing: set[bytes] = set()
        for packet, address in packets:
            size = len(packet)
            if size < MIN_ANNOUNCE_BYTES:
                append(None)
                continue
            connection_id, action, transaction, info_hash, peer_id, left, event, key, count, port = unpack(packet)
            if (
                action == ANNOUNCE
                and not event
                and (verified(connection_id) == address or is_valid(connection_id, address, now))
                and (swarm := get_swarm(info_hash)) is not None
                and info_hash not in changing
                and permits(info_hash)
                and not is_due(info_hash, now)
                and not (has_forwarders and handler.expects_first_response(info_hash, swarm, now))
                and (size == MIN_ANNOUNCE_BYTES or _is_from_client(packet))
                and not (trusted and stated_address(packet, address))
            ):
                count = default if count < 0 else count if count < maximum else maximum
                if count > _FEWEST_MAX_PEERS:
                    count = min(count, MAX_PEERS[len(address)])
                client = peer_id if key == NO_KEY else peer_id + key
                if found := swarm.refresh(address + port, client, not left, count, now, random):
                    append(pack(ANNOUNCE, transaction, interval, found[1], found[0]) + found[2])
                    continue
            changing.add(info_hash)
            append(None)
        self.counters.announces += len(responses) - responses.count(None)
        return responses

    def handle(self, packet: bytes, address: bytes, now: float) -> bytes | asyncio.Future[bytes] | None:
        """Return the response to a packet, a future if it is deferred, or None if it is not a tracker request."""
        size = len(packet)
        if size < _HEADER_BYTES:
            return None
        connection_id, action, transaction = REQUEST.unpack_from(packet)
        if action == CONNECT:
            if connection_id != MAGIC:
                return None
            return connect_response(transaction, self._ids.make(address, now))
        if action not in _MIN_BYTES or size < _MIN_BYTES[action]:
            return None
        if not self._ids.is_valid(connection_id, address, now):
            self.counters.failures += 1
            return error_response(transaction, "reconnect")
        if action == SCRAPE:
            self.counters.scrapes += 1
            return scrape_response(transaction, self._handler.scrape(read_scrape(packet)))
        return self._announce(transaction, packet, address, now)

    def _announce(self, transaction: bytes, packet: bytes, address: bytes, now: float) -> bytes | asyncio.Future[bytes]:
        handler = self._handler
        trusted = handler.trusted_clients
        if trusted and (stated := stated_address(packet, address)) and trusted.trusts(address):
            address = stated
        try:
            announce = read_announce(packet, address)
            if handler.forwarders or announce.via:
                response = handler.handle(announce, now, partial(self._respond, transaction))
            else:  # the same, without the cost of `partial`
                swarm, index = handler.register(announce, now)
                response = self._respond(transaction, announce, swarm, index, handler.settings)
        except RequestError as error:
            self.counters.failures += 1
            return error_response(transaction, str(error))
        except RefusedError as error:
            self.counters.failures += 1
            return error_response(transaction, str(error), error.retry_after)
        self.counters.announces += 1
        return response

    def _respond(
        self, transaction: bytes, announce: Announce, swarm: Swarm, index: int, settings: AnnounceSettings
    ) -> bytes:
        handler, family = self._handler, len(announce.address)
        count, limit = handler.numwant(announce), MAX_PEERS[family]
        if count > limit:
            count = limit
        peers = swarm.compact(family, index, announce.left == 0, count, handler.table.random)
        complete, incomplete = swarm.sizes()
        return announce_response(transaction, settings.interval, complete, incomplete, peers)


def _is_from_client(packet: bytes) -> bool:
    """Return whether a UDP announce comes directly from a client, not from another announcer, and has valid options."""
    try:
        return not read_via(packet)
    except RequestError:
        return False
