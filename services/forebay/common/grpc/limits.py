"""The gRPC limits and keepalive options that clients and servers share."""

MESSAGE_LIMIT = 16 * 1024 * 1024
"""Default maximum bytes of a request or response."""
LARGE_MESSAGE_LIMIT = 65 * 1024 * 1024
"""Maximum bytes of a gRPC message for services that allow 64 MiB of user data. It adds 1 MiB for other fields."""
UNLIMITED_GRACE = (2**31 - 1) / 1000
"""The value in seconds of `connection_age_grace` that gRPC treats as infinite.

With it, running calls are not cut off when their connection reaches its maximum age.
"""
ALLOWED_PING_SECONDS = 5
"""Clients that send keepalive pings more often than this are disconnected. Many are set to 10 seconds."""
MIN_PING_SECONDS = 20
"""Minimum seconds between the keepalive pings of Forebay's clients.

It is well above `ALLOWED_PING_SECONDS`, so that delayed pings that arrive close together end no connection.
"""


def keepalive_options(interval: float, timeout: float) -> list[tuple[str, int]]:
    """Return the options that probe a silent connection and close it if unanswered. Times are in seconds."""
    return [
        ("grpc.keepalive_time_ms", int(interval * 1000)),
        ("grpc.keepalive_timeout_ms", int(timeout * 1000)),
        # gRPC uses this option (default 60 s), not the one above, as the timeout for a ping's reply.
        ("grpc.http2.ping_timeout_ms", int(timeout * 1000)),
        # By default a client throttles its probes after two, as long as it sends no data.
        ("grpc.http2.max_pings_without_data", 0),
    ]
