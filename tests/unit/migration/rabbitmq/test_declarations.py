"""What a move declares in its target, and which clients must switch together."""

from forebay.migration.rabbitmq.declarations import declarations_for, missing_queues
from forebay.migration.rabbitmq.definitions import Binding, Declaration, Definitions
from forebay.migration.rabbitmq.dependencies import find_dependencies
from forebay.migration.rabbitmq.management import SourceQueue
from forebay.migration.rabbitmq.routes import Routes

DELAY = {"x-message-ttl": 5, "x-expires": 9, "x-dead-letter-exchange": "due"}


def queue(name, **fields):
    return SourceQueue(name=name, vhost="/", **fields)


def binding(source, destination, kind="queue"):
    return Binding(source=source, destination=destination, destination_type=kind)


def declared(queues, bindings, existing):
    """Return the names of what the first queue needs."""
    types = {"due": "fanout", "inner": "fanout", "front": "topic", "plugin": "x-random"}
    exchanges = [Declaration(name=name, type=kind) for name, kind in types.items()]
    routes = Routes(Definitions(exchanges=exchanges, bindings=bindings))
    missing = missing_queues(queues[0], {each.name: each for each in queues}, routes, existing)
    found = declarations_for(missing, routes, existing, existing)
    names = [{each.name for each in objects} for objects in (found.exchanges, found.queues)]
    return *names, {f"{each.source}>{each.destination}" for each in found.bindings}


def test_dead_letters_get_their_whole_route_but_no_auto_delete_queue():
    queues = [queue("later", arguments=DELAY), queue("work"), queue("audit"), queue("tap", auto_delete=True)]
    bindings = [binding("front", "later"), binding("plugin", "later"), binding("due", "inner", "exchange")]
    bindings += [binding("inner", name) for name in ("work", "audit", "tap")]
    assert declared(queues, bindings, {"audit"}) == (
        {"front", "due", "inner"},
        {"later", "work"},
        {"front>later", "due>inner", "inner>work", "inner>audit"},
    )


def test_binding_between_existing_objects_is_not_restored():
    queues = [queue("later", arguments=DELAY), queue("work")]
    assert declared(queues, [binding("due", "work")], {"due", "work"}) == (set(), {"later"}, set())


def test_plan_names_replies_broadcasts_and_hashes_but_no_work_or_delay_queue():
    types = {"events": "fanout", "rpc": "topic", "shards": "x-consistent-hash"}
    queues = [queue("jobs"), queue("later", arguments=DELAY), queue("amq.gen-1", exclusive=True)]
    queues += [queue("cache", auto_delete=True), queue("rpc.reply", effective_policy_definition={"expires": 9})]
    bindings = [
        binding("", "amq.gen-1"),
        binding("events", "jobs"),
        binding("events", "cache"),
        binding("rpc", "rpc.reply"),
    ]
    found = find_dependencies(queues, [Declaration(name=name, type=kind) for name, kind in types.items()], bindings)
    assert {each.kind: each.names for each in found} == {
        "replies": ["amq.gen-1"],
        "broadcasts": ["cache"],
        "replies or broadcasts": ["rpc.reply"],
        "consistent hash": ["shards"],
    }
