"""Assembles the management API."""

from forebay.store.broker.broker import Broker
from forebay.store.listeners.connections import Connections
from forebay.store.management import changes, exchanges, policies
from forebay.store.management.clients import ClientReports
from forebay.store.management.definitions import Definitions
from forebay.store.management.overview import Overview
from forebay.store.management.queues import QueueReports
from forebay.store.management.server import ManagementServer


def management_api(store: str, broker: Broker, connections: Connections) -> ManagementServer:
    """Return the server of a Store with all routes."""
    queues = QueueReports(broker)
    clients = ClientReports(connections)
    overview = Overview(store, broker, queues, clients)
    reports = queues, clients, overview, Definitions(overview, queues, clients)
    routes = [route for each in reports for route in each.routes()]
    return ManagementServer(broker, [*routes, *exchanges.ROUTES, *policies.ROUTES, *changes.ROUTES])
