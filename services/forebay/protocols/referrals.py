"""The names with which a Store's mirror refers a client's stream to the primary, instead of forwarding it.

1. The client opens a stream with `ACCEPTS`. A mirror ends it with `NOT_PRIMARY`, whose facts have `ADDRESS` and `POD`.
2. The client calls `WATCH` with `ABOUT_POD`, at that address and at the mirror. Their headers must say `ITSELF` and
   `MIRROR`, so that an address which leads elsewhere from the client's network is never used.
3. The client opens the stream at the primary. It ends that when the mirror's watch ends, as a forwarded one would.
"""

ACCEPTS = "forebay-accepts-referral"
"""Metadata key of a stream. The value is `except`, followed by the pods that the client could not reach."""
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
