"""Tracks the local subscribers, including those whose resource ID is not yet agreed with the peers."""

from forebay.protocols.conduit.declarations.declaration_registry import DeclarationRegistry
from forebay.protocols.conduit.reliability.withdrawals import Withdrawals
from forebay.protocols.conduit.slots import Slots
from forebay.protocols.conduit.subscribers import Guard, Handler, Subscription
from forebay.protocols.conduit.wire.messages import Period, SubscriptionMode

UNSETTLED = 0
"""Placeholder for a resource ID on which the peers have not agreed yet."""


class SubscriberManager:
    """Adds and removes the subscribers on this node.

    Each gets a number that stays the same until it is removed. Call its methods only on the thread that runs the node's
    timers.
    """

    def __init__(self, declarations: DeclarationRegistry, withdrawals: Withdrawals) -> None:
        self._withdrawals = withdrawals
        self._declarations = declarations
        self._subscriptions: Slots[Subscription] = Slots()
        self._expected: set[int] = set()
        """Numbers of the subscribers whose resource ID is not agreed yet."""

    def subscribe(
        self,
        rid: int,
        handler: Handler,
        now: float,
        guard: Guard,
        mode: SubscriptionMode,
        period: Period | None,
        history: int,
    ) -> int:
        """Declare a subscriber and return its number. See `Node.subscribe`."""
        self._declarations.own.check_mode(rid, mode, period)
        uri = self._declarations.own.uri(rid)
        subscription = self._add(Subscription(0, rid, handler, guard, mode, period, history), uri)
        self._declarations.subscribe(subscription, now)
        return subscription.number

    def expect(
        self,
        uri: str,
        handler: Handler,
        guard: Guard,
        mode: SubscriptionMode,
        period: Period | None,
        history: int,
    ) -> int:
        """Add a subscriber to a URI whose numeric ID is not agreed yet, and return the subscriber's number.

        It receives this node's samples immediately. The peers learn of it when `settle` supplies the ID.
        """
        subscription = self._add(Subscription(0, UNSETTLED, handler, guard, mode, period, history), uri)
        self._expected.add(subscription.number)
        self._declarations.expect(subscription, uri)
        return subscription.number

    def settle(self, number: int, rid: int, now: float) -> None:
        """Give a subscriber the resource ID that the peers have agreed on, and announce it to them.

        If this raises `SettingError`, the subscriber is unchanged.
        """
        expected = self._subscriptions.used(number)
        self._declarations.own.check_mode(rid, expected.mode, expected.period)
        settled = expected._replace(rid=rid)
        self._expected.discard(number)
        self._subscriptions.put(number, settled)
        self._declarations.settle(expected, settled, now)

    def unsubscribe(self, number: int, now: float) -> None:
        """Remove a subscriber. See `Node.unsubscribe`."""
        subscription = self._subscriptions.remove(number)
        self._declarations.histories.forget_local(number)
        if number in self._expected:
            self._expected.discard(number)
            self._declarations.cancel_expected(subscription)
        else:
            self._withdrawals.add(subscription.rid, self._declarations.own.uri(subscription.rid))
            self._declarations.unsubscribe(subscription, now)

    def _add(self, subscription: Subscription, uri: str) -> Subscription:
        """Store a subscription under a new number and return it.

        If it requests history, also start replaying the samples that local publishers have retained.
        """
        histories = self._declarations.histories
        return self._subscriptions.add(lambda number: histories.begin_local(subscription._replace(number=number), uri))
