"""The names with which a Store's mirror refers a client's stream to the primary, instead of forwarding it.

1. The client opens a stream with `ACCEPTS`. A mirror ends it with `NOT_PRIMARY`, whose facts have `ADDRESS` and `POD`.
2. The client calls `WATCH` with `ABOUT_POD`, at that address and at the mirror. Their headers must say `ITSELF` and
   `MIRROR`, so that an address which leads elsewhere from the client's network is never used.
3. The client opens the stream at the primary. It ends that when the mirror's watch ends, as a forwarded one would.

A client that has reached the primary by itself uses the same watch to learn of a failover:

1. It opens a stream with `WATCHES`. The response headers have `ABOUT_POD`, `EPOCH`, `MIRRORS` and `ROLE`.
   A unary call gets them in its trailers.
2. It calls `WATCH` with `ABOUT_POD` and `EPOCH`, on a connection of its own, until a pod's headers say `MIRROR`.
3. That pod sends `REPLACED` once it knows a successor, even if that was elected before the call. Nothing else, not even
   the end of the watch, makes the client leave the primary.
"""

ACCEPTS = "forebay-accepts-referral"
"""Metadata key of a stream. The value is `except`, followed by the pods that the client could not reach."""
NO_PRIMARY = "NO_PRIMARY"
"""Error reason of a pod that neither serves a call nor knows a pod that does."""
NOT_PRIMARY = "NOT_PRIMARY"
"""Error reason with which a mirror redirects a call."""
ADDRESS = "address"
"""Key of the primary's address in that error's facts."""
POD = "pod"
"""Key of its identity. Only a referral has it.

No pod of another Store has that identity. It also depends on the caller, so the primary does not confirm it to a
client that has another address, login or virtual host without the proxy through which it reached the mirror.
"""
WATCH = "/grpc.health.v1.Health/Watch"
"""Every client may call it, whatever its access rules."""
ABOUT_POD = "forebay-pod"
"""Metadata key of a watch, with the identity of a pod, and of its response headers, with one of the next two values."""
ITSELF, MIRROR = "itself", "mirror"
WATCHES = "forebay-watches-primary"
"""Metadata key of a call that asks for a description of the primary. Stores before 0.9.0 ignore it."""
EPOCH = "forebay-epoch"
"""The primary's epoch. A mirror that lags behind needs it to tell a predecessor from a successor."""
MIRRORS = "forebay-mirrors"
"""The addresses of the other pods, separated by spaces."""
ROLE = "forebay-role"
"""`ITSELF` if the stream has reached the primary, and `MIRROR` if it is forwarded."""
REPLACED = b"\x08\x02"
"""A serialized `HealthCheckResponse` with the status NOT_SERVING."""


def for_any_caller(pod: str) -> str:
    """Return a pod's identity without the part that depends on the caller."""
    return pod.rpartition("/")[0]
