"""The CPU time that each exchange type needs to route, bind and unbind, with few and with many bindings.

    cd tests && ../.venv/bin/python -m bench.exchanges_bench [--rows NAME...] [--check]

Each binding leads to its own queue, and each message reaches one queue, except in a fanout exchange. Only the routing
code is measured, without its cache, so the ratios are higher than those of a whole Store.
A headers exchange may cost twice as much with 10,000 bindings as with 10.
"""

import argparse
import json
import sys
import time
from collections.abc import Callable, Iterable
from statistics import median
from typing import NamedTuple

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.python_gc import collection_paused
from forebay.store.amqp_codec.properties import Properties
from forebay.store.queueing.publishing.exchange_types import CONSISTENT_HASH
from forebay.store.queueing.publishing.topology import Binding, ExchangeSpec, Topology
from support.store.header_bindings import SHAPES, Shape

SIZES = 10, 1000, 10_000
ROUNDS, CHANGES, ROUND_SECONDS = 7, 100, 0.02
HEADERS_TARGET = 2.0
"""Highest permitted ratio between routing with the most and with the fewest bindings, for a headers exchange."""


class Row(NamedTuple):
    type: str
    key: Callable[[int], str] = lambda _: ""
    message: Callable[[int], pb.Message] = lambda number: pb.Message(address=f"orders.t{number}.new")
    arguments: Callable[[int], dict[str, str]] = lambda _: {}


def headers_row(shape: Shape, *, amqp: bool = False) -> Row:
    def message(number: int) -> pb.Message:
        made = pb.Message(headers=shape.headers(number))
        made.amqp_properties = Properties.of(made).encode() if amqp else b""
        return made

    return Row("headers", message=message, arguments=shape.arguments)


ROWS = {
    **{f"headers-{name}": headers_row(shape) for name, shape in SHAPES.items()},
    "headers-amqp": headers_row(SHAPES["all-common"], amqp=True),
    "direct": Row("direct", "orders.t{}.new".format),
    "fanout": Row("fanout"),
    "topic": Row("topic", "*.t{}.#".format),
    "hash": Row(CONSISTENT_HASH, lambda _: "1"),
    "hash-weights": Row(CONSISTENT_HASH, lambda number: str(number + 1)),
}


class Exchange:
    """One exchange with `size` bindings, and its measurements in microseconds."""

    def __init__(self, row: Row, size: int) -> None:
        self.costs: dict[str, list[float]] = {"route": [], "bind": [], "unbind": []}
        bindings = [
            Binding("x", f"q{number}", row.key(number), arguments=json.dumps(row.arguments(number)))
            for number in range(size + CHANGES)
        ]
        self._topology = Topology({binding.destination for binding in bindings})
        self._topology.set_exchange(ExchangeSpec("x", row.type))
        for binding in bindings[:size]:
            self._topology.bind(binding)
        self._further = bindings[size:]
        self._messages = [row.message(number * 7919 % size) for number in range(1000)]
        assert len(self._route(self._messages[1])) == (size if row.type == "fanout" else 1)

    def _route(self, message: pb.Message) -> tuple[str, ...]:
        return self._topology.trace("x", message.address, message).queues

    def measure(self) -> None:
        count = max(1, int(ROUND_SECONDS * 1e6 / microseconds(self._route, self._messages[:3])))
        self.costs["route"].append(microseconds(self._route, self._messages[:count]))
        self.costs["bind"].append(microseconds(self._topology.bind, self._further))
        self.costs["unbind"].append(microseconds(self._topology.unbind, self._further))


def microseconds[T](work: Callable[[T], object], items: Iterable[T]) -> float:
    began = time.thread_time()
    count = len([work(item) for item in items])
    return (time.thread_time() - began) / count * 1e6


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rows", nargs="+", choices=ROWS, default=list(ROWS))
    parser.add_argument("--check", action="store_true", help="fail if a headers exchange misses its target")
    options = parser.parse_args()
    print(f"{'µs of CPU, by bindings':27}", *(f"{size:9,}" for size in SIZES), "    ratio")
    missed = []
    for name in options.rows:
        with collection_paused():
            exchanges = [Exchange(ROWS[name], size) for size in SIZES]
            for exchange in exchanges * ROUNDS:
                exchange.measure()
        for step in exchanges[0].costs:
            costs = [median(exchange.costs[step]) for exchange in exchanges]
            ratio = costs[-1] / costs[0]
            has_target = ROWS[name].type == "headers" and step == "route"
            target = f"  target: at most {HEADERS_TARGET:g}" if has_target else ""
            print(f"{name:20} {step:6}", *(f"{cost:9.1f}" for cost in costs), f"{ratio:9.2f}{target}", flush=True)
            if has_target and ratio > HEADERS_TARGET:
                missed.append(name)
    if options.check and missed:
        sys.exit(f"missed the target: {', '.join(missed)}")


if __name__ == "__main__":
    main()
