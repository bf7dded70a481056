"""Works out where the source broker of a migration routes messages, from its exchanges and bindings. No I/O."""

from collections import defaultdict
from collections.abc import Iterator

from forebay.common.qualified_names import qualify
from forebay.migration.rabbitmq.definitions import Binding, Definitions
from forebay.migration.rabbitmq.management import SourceQueue


class Routes:
    """An index of a broker's exchanges and bindings by qualified name, for following routes."""

    def __init__(self, definitions: Definitions) -> None:
        self.definitions = definitions
        self.exchanges = {qualify(entry.vhost, entry.name): entry for entry in definitions.exchanges}
        self._from_exchange: dict[str, list[Binding]] = defaultdict(list)
        self._to_queue: dict[str, list[Binding]] = defaultdict(list)
        for binding in definitions.bindings:
            self._from_exchange[qualify(binding.vhost, binding.source)].append(binding)
            if binding.destination_type == "queue":
                self._to_queue[qualify(binding.vhost, binding.destination)].append(binding)

    def bindings_to(self, queue: str) -> list[Binding]:
        """Return the bindings of a queue."""
        return self._to_queue.get(queue, [])

    def dead_letter_bindings(self, queue: SourceQueue) -> Iterator[Binding]:
        """Yield the bindings through which a queue's dead-lettered messages may be routed.

        This includes the implicit binding of the default exchange, if the queue has a dead-letter routing key.
        """
        exchange = queue.setting("dead-letter-exchange")
        key = queue.setting("dead-letter-routing-key")
        if not isinstance(exchange, str):
            return
        if not exchange and isinstance(key, str):
            yield Binding(vhost=queue.vhost, source="", destination=key, destination_type="queue", arguments={})
        waiting = [exchange]
        seen = {exchange}
        while waiting:
            for binding in self._matching(queue.vhost, waiting.pop(), key):
                yield binding
                if binding.destination_type == "exchange" and binding.destination not in seen:
                    seen.add(binding.destination)
                    waiting.append(binding.destination)

    def dead_letter_targets(self, queue: SourceQueue) -> list[str]:
        """Return the queues that may receive a queue's dead letters."""
        bindings = self.dead_letter_bindings(queue)
        return [qualify(link.vhost, link.destination) for link in bindings if link.destination_type == "queue"]

    def retry_targets(self, queue: SourceQueue) -> list[str]:
        """Return the queues that may receive a delay queue's messages when their delay is over.

        A delay queue is one with a TTL and a dead-letter exchange. For any other queue, the result is empty.
        """
        return self.dead_letter_targets(queue) if queue.delays_messages else []

    def _matching(self, host: str, exchange: str, key: object) -> list[Binding]:
        """Return the bindings of an exchange that a message with this routing key might follow.

        They are filtered by the key only for a direct exchange.
        """
        name = qualify(host, exchange)
        is_direct = exchange == "amq.direct" or (name in self.exchanges and self.exchanges[name].type == "direct")
        bindings = self._from_exchange.get(name, [])
        return [link for link in bindings if link.routing_key == key] if is_direct and key is not None else bindings
