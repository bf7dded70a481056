"""Builds the gRPC status messages of threads, processes and links."""

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.router.attachment import Attachment
from forebay.router.links.neighbors import LinkState, Neighbor
from forebay.router.node import RouterNode
from forebay.router.registry import ThreadRecord
from forebay.router.switch import Switch


def thread_status(switch: Switch, entry: ThreadRecord) -> pb.ThreadStatus:
    """Return the status of a thread."""
    status = pb.ThreadStatus(
        name=f"{entry.name}@{switch.settings.domain}",
        process=entry.process,
        router=entry.router,
        groups=switch.groups.of(entry.name),
    )
    status.since.FromMilliseconds(entry.since_ms)
    return status


def process_status(attachment: Attachment) -> pb.ProcessStatus:
    """Return the status of an attached process."""
    status = pb.ProcessStatus(
        process=attachment.process,
        threads=len(attachment.threads),
        waiting_octets=attachment.output_queue.nbytes,
        transport=attachment.transport,
    )
    status.since.FromMilliseconds(attachment.since_ms)
    return status


def link_statuses(node: RouterNode) -> list[pb.LinkStatus]:
    """Return the status of all linked routers, then of failed links, then of suspended links."""
    names = {dialer.neighbor: dialer.settings.name for dialer in node.dialers if not dialer.settings.peer}
    found = [link_status(neighbor, names.get(neighbor, "")) for neighbor in node.neighbors]
    known = set(node.neighbors)
    for dialer in node.dialers:
        settings = dialer.settings
        if dialer.failed and dialer.neighbor not in known:
            router, name = (settings.addresses[0], "") if settings.peer else ("", settings.name)
            found.append(pb.LinkStatus(router=router, domain=settings.domain, problem=dialer.problem, name=name))
    suspended = node.dialers.suspended
    return [*found, *(pb.LinkStatus(domain=link.domain, name=link.name, suspended=True) for link in suspended)]


def link_status(neighbor: Neighbor, name: str) -> pb.LinkStatus:
    """Return the status of the link to a neighbor."""
    up = neighbor.state is LinkState.UP
    return pb.LinkStatus(
        router=neighbor.router,
        domain=neighbor.domain,
        up=up,
        waiting_octets=neighbor.output_queue.nbytes,
        problem="" if up else "the link was lost: check that the other router is running and reachable",
        name=name,
    )
