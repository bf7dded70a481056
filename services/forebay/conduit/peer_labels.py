"""Formats a peer's device name and authentication state for the command line and the console."""

from forebay.pb.conduit.v1 import conduit_pb2 as pb


def device_label(peer: pb.PeerStatus) -> str:
    """Return the name of a session's device, with a note if the device is not authenticated.

    A peer that uses the shared key is labeled "(shared key)". The label is empty if the node has no authentication.
    """
    if peer.device:
        return peer.device if peer.authenticated else f"{peer.device} (unauthenticated)"
    return "(shared key)" if peer.authenticated else ""
