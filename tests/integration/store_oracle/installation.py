"""The definitions of a small RabbitMQ installation, and an application that reports what it observes there."""

import time
from contextlib import suppress

import pika
from pika.exceptions import AMQPConnectionError, AMQPError, ChannelClosed, ConnectionClosed, NackError, UnroutableError

QUORUM = {"x-queue-type": "quorum"}
EVERYTHING = {"configure": ".*", "write": ".*", "read": ".*"}
SECONDS = 120


def _declared(name, arguments=None, **fields):
    return {"vhost": "/", "name": name, "durable": True, "auto_delete": False, "arguments": arguments or {}, **fields}


def _binding(source, destination, key="", arguments=None, kind="queue"):
    ends = {"source": source, "destination": destination, "destination_type": kind}
    return {"vhost": "/", "routing_key": key, "arguments": arguments or {}, **ends}


def _rule(pattern, definition, priority=0, target="queues"):
    return {"pattern": pattern, "definition": definition, "priority": priority, "apply-to": target}


_POLICIES = {
    "jobs": _rule(r"^(?!jobs\.free)jobs", {"max-length": 3}),
    "lazy": _rule("lazy", {"queue-mode": "lazy", "max-length": 1}, 1),
    "poison": _rule("poison", {"delivery-limit": 1, "max-length": 4}, 1),
    "strict": _rule("strict", {"max-length-bytes": 4, "overflow": "reject-publish"}, 1),
    "work": _rule("^work", {"dead-letter-exchange": "dead"}),
    "brief": _rule("^brief", {"expires": 500}),
    "rest": _rule("^events", {"alternate-exchange": "rest"}, target="exchanges"),
}
DEFINITIONS = {
    "vhosts": [{"name": "/"}, {"name": "small"}, {"name": "safe", "metadata": {"description": "", "tags": []}}],
    "users": [{"name": name, "password": name, "tags": []} for name in ("guest", "app")],
    "permissions": [
        *({"user": "guest", "vhost": host, **EVERYTHING} for host in ("/", "small", "safe")),
        {"user": "app", "vhost": "/", **EVERYTHING, "configure": r"^(?!jobs\.).*"},
    ],
    "topic_permissions": [
        {"user": "app", "vhost": "/", "exchange": exchange, "write": "^a", "read": "^a"} for exchange in ("", "events")
    ],
    "policies": [{"vhost": "/", "name": name, **rule} for name, rule in _POLICIES.items()],
    "parameters": [
        {"vhost": "/", "component": "operator_policy", "name": "jobs", "value": _rule("capped", {"max-length": 2})},
        {"vhost": "small", "component": "vhost-limits", "name": "limits", "value": {"max-queues": 1}},
    ],
    "exchanges": [
        _declared("events", type="topic"),
        _declared("old", type="fanout"),
        _declared("dead", type="direct", auto_delete=True),
        _declared("rest", type="fanout", internal=True),
        _declared("shards", type="x-consistent-hash"),
    ],
    "queues": [
        *map(
            _declared, ("orders", "obsolete", "changed", "rest", "dead", "copied", "typed", "shard0", "shard1", "work")
        ),
        _declared("jobs.imported", {"x-max-length": 5}),
        _declared("ledger", QUORUM),
        _declared("brief"),
        _declared("volatile", durable=False),
    ],
    "bindings": [
        _binding("events", "orders", "a.#"),
        _binding("events", "orders", "b.#"),
        _binding("old", "orders"),
        _binding("events", "amq.headers", "typed", kind="exchange"),
        _binding("amq.headers", "typed", arguments={"number": 1}),
        _binding("rest", "rest"),
        _binding("dead", "dead", "work"),
        _binding("dead", "copied", "copy"),
        _binding("shards", "shard0", "1"),
        _binding("shards", "shard1", "1"),
    ],
}


def _until(check):
    deadline = time.monotonic() + SECONDS
    while not (found := check()):
        assert time.monotonic() < deadline
        time.sleep(0.05)
    return found


def publish(channel, exchange, key, body="m", **properties):
    try:
        channel.basic_publish(
            exchange, key, body, pika.BasicProperties(**{"delivery_mode": 2, **properties}), mandatory=True
        )
    except (NackError, UnroutableError) as error:
        return type(error).__name__
    return "confirmed"


def drain(channel, queue):
    return [body.decode() for body in iter(lambda: channel.basic_get(queue, auto_ack=True)[2], None)]


def fill(channel, queue, arguments):
    channel.queue_declare(queue, durable=True, arguments=arguments)
    return [publish(channel, "", queue, str(number)) for number in range(6)], drain(channel, queue)


def route(channel):
    outcomes = [publish(channel, "events", key, key) for key in ("a.1", "b.1", "c.1")]
    outcomes += [publish(channel, "events", "typed", repr(each), headers={"number": each}) for each in (1, "1", True)]
    return outcomes, [drain(channel, queue) for queue in ("orders", "rest", "typed")]


def reject(channel):
    publish(channel, "", "work", headers={"CC": ["copy"]})
    channel.basic_reject(channel.basic_get("work")[0].delivery_tag, requeue=False)
    return [_until(lambda queue=queue: drain(channel, queue)) for queue in ("dead", "copied")]


def count_deliveries(channel, queue):
    channel.queue_declare(queue, durable=True, arguments=QUORUM)
    publish(channel, "", queue)
    count = 0
    while count < 25 and (method := channel.basic_get(queue)[0]):
        count += 1
        channel.basic_reject(method.delivery_tag, requeue=count < 25)
    return count


def prioritize(channel):
    channel.queue_declare("urgent", durable=True, arguments=QUORUM)
    for priority in (0, 4, 5, 9):
        publish(channel, "", "urgent", str(priority), priority=priority)
    return drain(channel, "urgent")


def shard(channel):
    for key in [*"abcdefghijklmnop"] * 2:
        publish(channel, "shards", key, key)
    first, second = (drain(channel, queue) for queue in ("shard0", "shard1"))
    return len(first + second), bool(first and second), set(first) & set(second)


class Application:
    """Runs each step on a connection of its own."""

    def __init__(self, port):
        self._port = port

    def run(self, step, *arguments, user="guest", host="%2F"):
        """Return the result of a step, or the broker's error code."""

        def connect():
            with suppress(AMQPConnectionError):  # RabbitMQ listens only once it has loaded the definitions.
                return pika.BlockingConnection(
                    pika.URLParameters(f"amqp://{user}:{user}@127.0.0.1:{self._port}/{host}?heartbeat=0")
                )

        connection = _until(connect)
        try:
            channel = connection.channel()
            channel.confirm_delivery()
            return step(channel, *arguments)
        except (ChannelClosed, ConnectionClosed) as error:
            return error.reply_code
        finally:
            with suppress(AMQPError):
                connection.close()

    def call(self, method, *arguments, user="guest", host="%2F", **options):
        """Return 200, or the error code of one method."""
        return self.run(lambda channel: getattr(channel, method)(*arguments, **options) and 200, user=user, host=host)

    def change(self):
        """Change what was imported."""
        return [
            self.call("queue_unbind", "orders", "events", "b.#"),
            self.call("queue_delete", "obsolete"),
            self.call("exchange_delete", "old"),
            self.call("queue_delete", "changed"),
            self.run(fill, "changed", {"x-max-length": 1}),
            self.run(lambda channel: publish(channel, "", "ledger", "transient", delivery_mode=1)),
            self.call("queue_declare", "untyped", durable=True, host="safe"),
        ]

    def observe(self):
        """Return the behavior of the installation, by subject."""
        _until(lambda: self.run(publish, "", "brief") == "UnroutableError")
        seen = {step.__name__: self.run(step) for step in (route, reject, shard, prioritize)}
        for name in ("jobs.new", "jobs.free", "jobs.capped", "jobs.lazy", "jobs.poison"):
            seen[name] = self.run(fill, name, {}), self.run(fill, f"{name}.quorum", QUORUM)
        for name, arguments in {"jobs.imported": {"x-max-length": 5}, "strict": {}, "changed": {}}.items():
            seen[name] = self.run(fill, name, arguments)
        return seen | {
            "deliveries": [self.run(count_deliveries, name) for name in ("poison", "retried")],
            "queues": [self.call("queue_declare", name, passive=True) for name in ("obsolete", "volatile")],
            "exchange": self.call("exchange_declare", "old", passive=True),
            "ledger": self.run(lambda channel: channel.basic_get("ledger")[2]),
            "topics": [self.run(publish, *target, user="app") for target in (("", "nowhere"), ("events", "b"))],
            "configure": [self.call("queue_declare", name, durable=True, user="app") for name in ("jobs.a", "job")],
            "limit": [self.call("queue_declare", name, durable=True, host="small") for name in "ab"],
            "default type": self.run(fill, "untyped", QUORUM, host="safe"),
        }
