"""Sends dead letters to their target queues.

It routes each dead letter, asks the targets whether they accept it, and then delivers it, drops it or has it wait.
"""

from collections.abc import Callable, Container, Sequence
from itertools import chain

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.queueing.dead_letters import deaths, set_aside
from forebay.store.queueing.dead_letters.decision import (
    WAITING,
    Answers,
    LetterKind,
    Outcome,
    Strategy,
    collect_answers,
    decide,
)
from forebay.store.queueing.dead_letters.forwarded import Forwarded
from forebay.store.queueing.publishing import delayed_routes
from forebay.store.queueing.publishing.batch_routing import Admitted, MessageRouter, Shares, fanouts
from forebay.store.queueing.publishing.incoming_batch import IncomingBatch
from forebay.store.queueing.publishing.messages import Messages
from forebay.store.queueing.publishing.publishers import REPLAY
from forebay.store.queueing.publishing.topology import DELAYED, TOPIC_EXCHANGE
from forebay.store.queueing.queue_process import QueueProcess
from forebay.store.queueing.spec import QueueSpec

Targets = list[tuple[str, ...]]
"""The names of the target queues, for each dead letter of a batch."""
CYCLE = "they would circle forever: give their queue a dead-letter target that does not lead back"


class _Offer:
    """One attempt to put a batch of dead letters into their target queues.

    It records which queues accept each dead letter, and decides its outcome, such as delivery or a retry.
    """

    def __init__(
        self, source: QueueSpec, kind: LetterKind, strategy: Strategy, incoming: IncomingBatch, routed: Shares
    ) -> None:
        self.source = source
        self.strategy = strategy
        self.incoming = incoming
        self.letters = letters = incoming.messages.read
        self.shares: Shares = [
            (queue, [at for at in positions if not deaths.would_cycle(letters[at].deaths, queue.spec.name)])
            for queue, positions in routed
        ]
        self.outcomes = [Outcome.DELIVER] * len(letters)
        self.admitted: Admitted = ()
        self.answers: list[Answers] = []
        self.refusal = ""
        """The reason given by the first target queue that refused a dead letter."""
        self._kind = kind
        self._routed_shares = routed
        self._routed = fanouts(routed, len(letters))
        self._disposable = {at for at, m in enumerate(letters) if m.held.disposable} if source.delays else ()

    def ask(self) -> None:
        """Ask the target queues whether they accept the dead letters, and decide the outcome of each.

        If a refused dead letter has to wait for a retry, it is withdrawn from all its targets. The targets are then
        asked again about the remaining ones.
        """
        while True:
            self.admitted = [(queue, queue.admit(self.incoming, positions)) for queue, positions in self.shares]
            self.refusal = self.refusal or next((a.reason for _, a in self.admitted if a.refused), "")
            self.decide()
            if self.strategy.wait not in (self.outcomes[at] for _, a in self.admitted for at in a.refused):
                return
            self.withdraw_waiting()

    def withdraw_waiting(self) -> None:
        """Take the dead letters that must wait for a retry out of this attempt, so that no target queue gets them."""
        self.shares = [
            (queue, offered)
            for queue, positions in self.shares
            if (offered := [at for at in positions if self.outcomes[at] not in WAITING])
        ]

    def decide(self, passed_on: Container[int] = ()) -> None:
        """Decide each dead letter's outcome, such as delivery or a retry, from the target queues' responses.

        Dead letters that are already marked for a retry keep that outcome.
        """
        targets = fanouts(self.shares, len(self.letters))
        admissions = [(queue.spec, admission) for queue, admission in self.admitted]
        self.answers = collect_answers(
            self._routed, targets, admissions, disposable=self._disposable, passed_on=passed_on
        )
        outcomes = self.outcomes
        is_behind = False
        for at, answers in enumerate(self.answers):
            if outcomes[at] not in WAITING:
                drops_cycles = answers.cycles and self._drops_cycle(at)
                outcomes[at] = decide(
                    self._kind, self.strategy, answers, is_behind=is_behind, drops_cycles=drops_cycles
                )
            is_behind = outcomes[at] is Outcome.WAIT_IN_LINE

    def _drops_cycle(self, at: int) -> bool:
        """Return whether to drop the dead letter at position `at`, which would form a cycle.

        That is up to its queue. For one that an exchange has delayed, it is up to the queues that it would return to.
        """
        if not self.source.delays:
            return self.source.rules.drops_dead_ends
        return all(queue.spec.rules.drops_dead_ends for queue, positions in self._routed_shares if at in positions)

    def problem(self) -> str:
        """Return why some of these dead letters must wait, or go to the queue for undeliverable dead letters.

        The result is empty if there is no such reason.
        """
        for outcome in (Outcome.WAIT_FOR_ROUTE, Outcome.SET_ASIDE):
            if not self.refusal and outcome in self.outcomes:
                at = self.outcomes.index(outcome)
                return CYCLE if self.answers[at].cycles else _no_route(self.source, self.letters[at])
        return self.refusal

    def to_set_aside(self) -> dict[str, list[int]]:
        """Return the positions of the dead letters that must be set aside, by the name of the queue to keep them."""
        positions: dict[str, list[int]] = {}
        if Outcome.SET_ASIDE in self.outcomes:
            usual = set_aside.queue_for(self.source, refused=bool(self.refusal))
            for at, outcome in enumerate(self.outcomes):
                if outcome is Outcome.SET_ASIDE:
                    # The history names the virtual host, even if the source is the shared queue of delayed messages.
                    cycles = self.answers[at].cycles and not self.source.sets_aside
                    name = set_aside.kept_queue(self.letters[at].deaths[0].queue) if cycles else usual
                    positions.setdefault(name, []).append(at)
        return positions


class LetterForwarder:
    """Publishes the dead letters of all queues of a Store. Methods never await, so each call is atomic."""

    def __init__(
        self, router: MessageRouter, now_ms: Callable[[], int], keeper_of: Callable[[QueueSpec], QueueProcess]
    ) -> None:
        """Create the forwarder. `keeper_of` returns the queue for another's failed jobs, and starts it if necessary."""
        self.reconfiguring = True
        """Whether a configuration is being applied. Dead letters wait meanwhile, since they could miss a target."""
        self.loading = False
        """Whether the Store is still loading its declared queues and exchanges, or applying its StoreImports, at a
        start.

        No dead letter is forwarded until it has finished.
        """
        self.prepare_set_aside: Callable[[str], bool] = lambda _: False
        """Function that starts creating the named queue for undeliverable dead letters.

        It returns whether dead letters should wait for that creation to finish.
        """
        self._router = router
        self._now_ms = now_ms
        self._keeper_of = keeper_of

    def forward(self, source: QueueSpec, letters: Sequence[pb.Message], kind: LetterKind) -> Forwarded:
        """Send a queue's dead letters to their targets, according to its dead-letter strategy."""
        router = self._router
        targets: Targets
        if kind == "failed":
            if self.reconfiguring or not (keeper := self._keeper_of(source)).ready.is_set():
                return Forwarded([Outcome.WAIT_IN_LINE] * len(letters))
            return self.move(keeper, letters)
        if kind == "evicted" or source.sets_letters_aside:
            strategy, targets = Strategy.ANY_TARGET, [()] * len(letters)
        elif source.delays:
            strategy, targets = Strategy.ALL_TARGETS, list(map(self._route_due, letters))
        elif not source.retains_dead_letters:
            strategy, targets = Strategy.ANY_TARGET, [router.route(letter, watched=True) for letter in letters]
        elif self._has_fixed_route(source, letters[0]):
            strategy, targets = Strategy.ALL_IN_ORDER, [router.route(letters[0])] * len(letters)
        else:
            strategy, targets = Strategy.ALL_TARGETS, list(map(router.route, letters))
        return self._carry_out(source, kind, strategy, letters, targets)

    def move(self, target: QueueProcess, messages: Sequence[pb.Message]) -> Forwarded:
        """Put messages into one queue, without routing them. Those that it refuses wait, and none is dropped."""
        batch = Messages.of(messages)
        batch.publisher = REPLAY
        incoming = IncomingBatch(batch, self._now_ms(), letters=True)
        admission = target.admit(incoming, incoming.positions)
        forwarded = Forwarded([Outcome.DELIVER] * len(messages), admission.reason)
        for at in admission.refused:
            forwarded.outcomes[at] = Outcome.WAIT_IN_LINE
        self._router.enter(incoming, forwarded.confirm, [(target, admission)], [1] * len(messages))
        forwarded.note_losses()
        return forwarded

    def _has_fixed_route(self, source: QueueSpec, letter: pb.Message) -> bool:
        """Return whether `letter` has target queues, and every other dead letter of `source` has the same ones."""
        topology, exchange = self._router.topology, _exchange_of(letter)
        if not topology.fixed_route(exchange, letter.address):
            return False
        if source.dead_letter_key is not None:
            return True
        bindings = topology.bindings_from(exchange) if topology.exchanges[exchange].type == "fanout" else ()
        return bool(bindings) and not any(binding.to_exchange for binding in bindings)

    def resend(self, queue: QueueSpec, source: str, letters: Sequence[pb.Message]) -> Forwarded:
        """Try again to forward `letters`, undeliverable dead letters that were kept in `queue`.

        If `source` is not empty, only the dead letters that came from the queue of that name are forwarded.
        """
        targets = [self._route_again(dead) if source in ("", dead.deaths[0].queue) else () for dead in letters]
        return self._carry_out(queue, "resent", Strategy.ANY_TARGET, letters, targets)

    def _carry_out(
        self, source: QueueSpec, kind: LetterKind, strategy: Strategy, letters: Sequence[pb.Message], targets: Targets
    ) -> Forwarded:
        """Decide the outcome of each dead letter, and put it into the queues that it should reach now."""
        if self.reconfiguring or self.loading:
            return Forwarded([Outcome.WAIT_IN_LINE] * len(letters))
        incoming = IncomingBatch(Messages.of_store(letters, targets), self._now_ms(), letters=True, due=source.delays)
        offer = _Offer(source, kind, strategy, incoming, self._router.shares(incoming))
        offer.ask()
        forwarded = Forwarded(offer.outcomes, offer.problem(), strategy.wait)

        while missing := {name: each for name, each in offer.to_set_aside().items() if not self._is_running(name)}:
            if any(map(self.prepare_set_aside, missing)):
                return Forwarded([Outcome.WAIT_IN_LINE] * len(letters))
            for at in chain.from_iterable(missing.values()):
                offer.outcomes[at] = Outcome.WAIT_FOR_ROOM
            offer.withdraw_waiting()
            offer.ask()

        confirm = forwarded.confirm
        self._router.enter(incoming, confirm, offer.admitted, fanouts(offer.shares, len(letters)))
        if strategy is Strategy.ANY_TARGET and offer.refusal:
            # Only now is it known which letters the full targets have passed on. The other refusals are final.
            refused = {at for _, admission in offer.admitted for at in admission.refused}
            offer.decide(passed_on=refused - confirm.broken)
            confirm.broken -= refused
        for name, positions in offer.to_set_aside().items():
            self._set_aside(self._router.internal[name], positions, offer, forwarded)
        forwarded.note_losses()
        if source.delays:
            self._router.delayed_bytes.release_with(letters, forwarded)
        return forwarded

    def _is_running(self, name: str) -> bool:
        return bool((queue := self._router.internal.get(name)) and queue.live)

    def _set_aside(self, keeper: QueueProcess, positions: Sequence[int], offer: _Offer, forwarded: Forwarded) -> None:
        """Store the undeliverable dead letters at `positions` in the queue `keeper`.

        If only some targets took a message, record the queues that still need it.
        """
        copies = [pb.Message()] * len(offer.letters)  # Empty messages keep the positions of the batch.
        for at in positions:
            letter, answers = offer.letters[at], offer.answers[at]
            has_arrived = answers.taken or letter.deaths[0].refused_by
            copies[at] = set_aside.with_refusals(letter, answers.missed_by if has_arrived else ())
        incoming = IncomingBatch(Messages.of(copies), offer.incoming.taken_ms, letters=True)
        admitted = [(keeper, keeper.admit(incoming, positions))]
        self._router.enter(incoming, forwarded.confirm, admitted, [1] * len(copies))

    def _route_due(self, message: pb.Message) -> tuple[str, ...]:
        targets = delayed_routes.release(self._router.topology, message)
        return self._router.route(message) if targets is None else targets

    def _route_again(self, letter: pb.Message) -> tuple[str, ...]:
        router = self._router
        death = letter.deaths[0]
        if death.refused_by:  # A queue that is missing may only be detached.
            return tuple(death.refused_by) if all(map(router.find, death.refused_by)) else ()
        if (source := router.queues.get(death.queue)) and source.spec.has_dead_letter_target:
            set_aside.readdress(letter, source.spec)
        return tuple(name for name in router.route(letter) if name in router.queues or name == DELAYED)


def _exchange_of(letter: pb.Message) -> str:
    return letter.exchange if letter.HasField("exchange") else TOPIC_EXCHANGE


def _no_route(source: QueueSpec, letter: pb.Message) -> str:
    if not source.has_dead_letter_target:
        return "the queue has no dead-letter target: give it one, or purge"
    if letter.deaths and not letter.HasField("exchange"):
        return f"no queue is bound to the dead-letter routing key {letter.address}: create or reattach one"
    exchange = _exchange_of(letter)
    return (
        f"exchange {exchange!r} is missing or has no queue for the routing key {letter.address!r}: bind one, or purge"
    )
