"""Counts how often the simulation takes each branch of the code that confirms samples.

Much of that code decides with `and`, `or` and conditional expressions, which line coverage does not see. The functions
are therefore compiled again with a counter around every condition, and at the start of every `except` clause.
"""

import ast
import inspect
from collections import Counter
from contextlib import ExitStack, contextmanager
from functools import cache
from pathlib import Path
from types import CodeType
from unittest.mock import patch

from forebay.client.conduit.node import Node as EmbeddedNode
from forebay.client.conduit.publisher import Publisher as EmbeddedPublisher
from forebay.client.conduitservice.drain_calls import DrainCalls
from forebay.client.conduitservice.publisher import Publisher as GrpcPublisher
from forebay.client.conduitservice.sample_counter import SampleCounter
from forebay.conduit.durable.subscription import DurableSubscription
from forebay.conduit.durable.table_writer import TableWriter
from forebay.conduit.streams.publish_stream import PublishStream
from forebay.conduit.streams.publisher import Publisher as NodePublisher
from forebay.protocols.conduit import attempt_outcome, subscribers
from forebay.protocols.conduit.deliver_call import DeliverCall
from forebay.protocols.conduit.loopback import Loopback
from forebay.protocols.conduit.reliability.ack_holds import AckHolds
from forebay.protocols.conduit.reliability.discards import DiscardTally
from forebay.protocols.conduit.reliability.publisher import Publisher
from forebay.protocols.conduit.reliability.publisher_route import Receipt
from forebay.protocols.conduit.reliability.receipts import OriginLog

CONFIRMING_CODE = (
    *(DeliverCall.record, DeliverCall._is_void),
    *(EmbeddedPublisher._attempt, EmbeddedPublisher._until_outcome),
    *(GrpcPublisher.attempt, GrpcPublisher._await_judgment, GrpcPublisher._drain),
    *(DrainCalls.outcome, DrainCalls._share),
    *(SampleCounter.record_response, SampleCounter.record_drain, SampleCounter.is_confirmed),
    *(PublishStream._confirm, PublishStream._responses),
    *(NodePublisher.taken_now, NodePublisher.outcome, NodePublisher._until_sent),
    *(attempt_outcome.judge_attempt, attempt_outcome._owed, attempt_outcome._untaken),
    *(
        Publisher.taken_from,
        Publisher.require_storage,
        Receipt.connected_obstacle,
        Receipt._former,
        Receipt._pending_write,
    ),
    *(OriginLog.give_up, OriginLog._sent, OriginLog.unacknowledged, OriginLog.forfeit),
    *(DiscardTally.add, DiscardTally.give_up, DiscardTally.untaken, DiscardTally._record),
    *(subscribers.take_or_discard, AckHolds.take, AckHolds.withhold, AckHolds.release),
    *(DurableSubscription.stored, DurableSubscription.confirmed, DurableSubscription._confirm_written),
    *(DurableSubscription._sync, DurableSubscription._sync_forever, TableWriter.written),
    *(PublishStream._until_stored_or_followed, Loopback.receipt, EmbeddedNode._until_settled),
)
"""The functions that decide whether samples are confirmed, from the publishing program to the receiving node."""
HOOK = "_count_branch"


@contextmanager
def counted_branches():
    """Yield a counter whose keys describe the branches. Those that were never taken stay at 0."""
    counts = Counter()

    def count(if_true, if_false, value):
        counts[if_true if value else if_false] += 1
        return value

    with ExitStack() as stack:
        for function in CONFIRMING_CODE:
            code, branches = _instrumented(function)
            counts.update(dict.fromkeys(branches, 0))
            stack.enter_context(patch.object(inspect.getmodule(function), HOOK, count, create=True))
            stack.callback(setattr, function, "__code__", function.__code__)
            function.__code__ = code
        yield counts


@cache
def _instrumented(function):
    """Return a function's code with counters, and the descriptions of its branches."""
    path = Path(function.__code__.co_filename)
    # The whole module is compiled, so that the function keeps its free variables and line numbers.
    module = definition = ast.parse(path.read_text())
    for name in function.__qualname__.split("."):
        definition = next(node for node in definition.body if getattr(node, "name", None) == name)
    instrumenter = _Instrumenter(f"{path.parent.name}/{path.name} {function.__name__}")
    definition.body = [instrumenter.visit(statement) for statement in definition.body]
    code = compile(ast.fix_missing_locations(module), path, "exec")
    for name in function.__qualname__.split("."):
        code = next(inner for inner in code.co_consts if isinstance(inner, CodeType) and inner.co_name == name)
    return code, instrumenter.branches


class _Instrumenter(ast.NodeTransformer):
    def __init__(self, place):
        self.branches = []
        self._place = place
        self._texts = Counter()

    def visit(self, node):
        if not isinstance(node, ast.If | ast.While | ast.IfExp):
            return super().visit(node)
        test, node.test = self._condition(node.test), ast.Constant(None)
        self.generic_visit(node).test = test
        return node

    def visit_comprehension(self, node):
        node.iter = self.visit(node.iter)
        node.ifs = list(map(self._condition, node.ifs))
        return node

    def visit_BoolOp(self, node):
        """The last operand is the value of the expression, and decides nothing here."""
        node.values = [*map(self._condition, node.values[:-1]), self.visit(node.values[-1])]
        return node

    def visit_ExceptHandler(self, node):
        counter = self._counter(f"except {ast.unparse(node.type)}", ast.Constant(True), [True])
        self.generic_visit(node).body.insert(0, ast.Expr(counter))
        return node

    def _condition(self, node):
        match node:
            case ast.Constant():
                return node
            case ast.BoolOp():
                node.values = list(map(self._condition, node.values))
                return node
            case ast.UnaryOp(op=ast.Not()):
                node.operand = self._condition(node.operand)
                return node
        return self._counter(ast.unparse(node), self.visit(node), [True, False])

    def _counter(self, text, value, outcomes):
        self._texts[text] += 1
        condition = f"{self._place}: {text}" + " (again)" * (self._texts[text] - 1)
        self.branches += (f"{condition}: {outcome}" for outcome in outcomes)
        branches = [ast.Constant(f"{condition}: {outcome}") for outcome in (True, False)]
        return ast.Call(ast.Name(HOOK, ast.Load()), [*branches, value], [])
