"""Constants for the protocol with which a Store's mirror pod redirects a client to the primary pod.

Without a redirect, the mirror forwards the client's stream to the primary. A redirect works as follows:

- The client opens a stream with the metadata key `ACCEPTS`. The mirror fails the stream with the error `NOT_PRIMARY`,
  whose details contain the primary's `ADDRESS` and its identity, `POD`.
- The client verifies the address, which could lead to a different pod from the client's network. It calls `WATCH` with
  the key `ABOUT_POD`, both at that address and at the mirror. The response headers must say `ITSELF` and `MIRROR`,
  respectively.
- The client opens the stream at the primary. It closes the stream when the `WATCH` call to the mirror ends, because a
  forwarded stream would also have ended then.

A client that reached the primary without a redirect uses `WATCH` to learn of a failover:

- The client opens a stream with the key `WATCHES`. The response headers contain `ABOUT_POD`, `EPOCH`, `MIRRORS` and
  `ROLE`. For a unary call, these keys are in the trailers.
- On a separate connection, the client calls `WATCH` with `ABOUT_POD` and `EPOCH` until a pod answers `MIRROR`.
- That mirror sends `REPLACED` as soon as it knows of a newer primary, even one that was elected before the call. Only
  this message makes the client leave the old primary. The end of the `WATCH` call does not.
"""

ACCEPTS = "forebay-accepts-referral"
"""The gRPC metadata key with which a client allows a mirror pod to redirect it to the primary pod.

The value is the word `except`, followed by the pods that the client has failed to reach, separated by spaces.
"""
NO_PRIMARY = "NO_PRIMARY"
"""The error reason with which a Store pod fails a call because no primary pod is available to serve it."""
NOT_PRIMARY = "NOT_PRIMARY"
"""The error reason with which a Store's mirror pod fails a call to redirect the client to the primary pod."""
ADDRESS = "address"
"""The key of the primary pod's address in the details of a `NOT_PRIMARY` error (a redirect)."""
POD = "pod"
"""The key of the primary pod's identity in the details of a `NOT_PRIMARY` error.

A redirected client uses this identity to verify that it has reached the right pod. No pod of another Store has the same
identity.

The identity also depends on the client's address, login and virtual host, as the Store sees them. A proxy between the
client and the mirror may change these. In that case, the verification fails on a direct connection, and the client does
not bypass the proxy.
"""
WATCH = "/grpc.health.v1.Health/Watch"
"""The gRPC method with which a client checks a Store pod's identity and learns of a failover.

Every client may call it, regardless of access rules.
"""
ABOUT_POD = "forebay-pod"
"""The gRPC metadata key with which a client asks a pod whether it has a given pod identity.

The pod answers with the same key in the response headers. The value is `ITSELF` if it is that pod, and `MIRROR` if it
is a mirror of that pod.
"""
ITSELF, MIRROR = "itself", "mirror"
WATCHES = "forebay-watches-primary"
"""The gRPC metadata key with which a client asks for the primary pod's identity, epoch and mirrors.

The client needs these to watch for a failover.
"""
EPOCH = "forebay-epoch"
"""The gRPC metadata key for the election epoch of the primary pod.

A mirror that lags behind compares epochs to find out whether another primary is older or newer than the one that it
knows.
"""
MIRRORS = "forebay-mirrors"
"""The gRPC metadata key for the addresses of a Store's mirror pods, separated by spaces."""
ROLE = "forebay-role"
"""The gRPC metadata key that tells a client which kind of Store pod its stream has reached.

The value is `ITSELF` for the primary pod, and `MIRROR` for a mirror pod that forwards the stream.
"""
REPLACED = b"\x08\x02"
"""The response with which a mirror pod tells a client that the Store has a new primary pod.

It is a serialized gRPC health response with the status NOT_SERVING, sent on the `WATCH` call.
"""


def for_any_caller(pod: str) -> str:
    """Strip the caller-specific suffix from a pod identity, so that it is the same for all clients."""
    return pod.rpartition("/")[0]
