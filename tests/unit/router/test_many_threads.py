"""The end of many threads costs time in proportion to their number."""

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.router.output_queue import OutputQueue
from forebay.router.registry import ThreadRecord, ThreadRegistry
from support.router.virtual import scenario
from unit.router.switches import LIMITS


def test_registry_lists_only_present_threads_and_rebuilds_its_order_seldom():
    registry, output_queue = ThreadRegistry(), OutputQueue("one", LIMITS)
    names = [f"t{number:04}" for number in range(1000)]
    for name in names:
        registry.add(ThreadRecord(name, 1, output_queue, "process", "router", 0))

    lengths = set()
    for name in names[:900]:
        registry.remove(name, output_queue)
        lengths.add(len(registry._names))
    for name in ("t0899", "t0000"):  # The first is still in the sorted list, and the second is not.
        registry.add(ThreadRecord(name, 2, output_queue, "process", "router", 0))

    assert [entry.name for entry in registry.page("", "t", 4)] == ["t0000", "t0899", "t0900", "t0901"]
    assert [entry.name for entry in registry.page("t0000", "t08", 4)] == ["t0899"]
    assert sorted(lengths) == [124, 249, 499, 1000]


@scenario()
async def test_request_that_ends_many_threads_scans_the_memberships_once(domain):
    node, names, scans = domain.routers[0].node, [f"t{number}" for number in range(10)], []

    class Membership(tuple):
        __slots__ = ()

        def __getitem__(self, index):
            scans.append(index)
            return super().__getitem__(index)

    attachment = node.processes.attach(pb.Hello(process="many", incarnation=1), ())
    births = [pb.Birth(name=name, incarnation=number << 24) for number, name in enumerate(names, 1)]
    memberships = [pb.Membership(thread=name, group="news") for name in names]
    attachment.handle(pb.AttachRequest(births=births, memberships=memberships))
    attachment._joined = set(map(Membership, attachment._joined))

    attachment.handle(pb.AttachRequest(deaths=names[1:]))

    assert (len(scans), attachment._joined) == (10, {("news", "t0")})
