"""gRPC clients that push configuration to service pods and read their status."""

from forebay_operator.pods.podclient import PodClient
from forebay_operator.pods.podclients import PodClients
from forebay_operator.pods.podview import PodView

__all__ = ["PodClient", "PodClients", "PodView"]
