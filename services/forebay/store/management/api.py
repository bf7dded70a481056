"""Builds the HTTP server of the RabbitMQ-compatible management API from all of its routes."""

from forebay.store.broker.broker import Broker
from forebay.store.listeners.connections import Connections
from forebay.store.management import changes, exchanges, policies
from forebay.store.management.channels import ChannelReports
from forebay.store.management.clients import ClientReports
from forebay.store.management.definitions import Definitions
from forebay.store.management.health import HealthChecks
from forebay.store.management.node import Node, NodeReports
from forebay.store.management.overview import Overview
from forebay.store.management.queues import QueueReports
from forebay.store.management.server import ManagementServer


def management_api(store: str, broker: Broker, connections: Connections, node: Node) -> ManagementServer:
    """Create a Store's HTTP management API server, with all of its routes."""
    channels = ChannelReports(connections)
    queues = QueueReports(broker, channels)
    clients = ClientReports(connections)
    overview = Overview(store, broker, node, queues, clients)
    definitions = Definitions(overview, queues, clients)
    reports = (
        queues,
        clients,
        channels,
        overview,
        definitions,
        NodeReports(broker),
        HealthChecks(broker, connections, node),
    )
    routes = [route for report in reports for route in report.routes()]
    return ManagementServer(broker, [*routes, *exchanges.ROUTES, *policies.ROUTES, *changes.ROUTES])
