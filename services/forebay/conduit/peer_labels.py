"""Describes the identity of a session, for the command line and the console."""

from forebay.pb.conduit.v1 import conduit_pb2 as pb


def device_label(peer: pb.PeerStatus) -> str:
    """Return the device of a session. It is empty for a node without authentication, or of an earlier release."""
    if peer.device:
        return peer.device if peer.authenticated else f"{peer.device} (unauthenticated)"
    return "(shared key)" if peer.authenticated else ""
