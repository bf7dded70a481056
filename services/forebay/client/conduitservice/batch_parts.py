"""Splits a large batch of samples into requests that a node can receive from many publishers at once.

Each part is sent only when the previous one is accepted, so that the accepted samples are the first ones of the batch.
"""

from collections.abc import Iterator

from forebay.client.conduitservice.results import PublishResult
from forebay.pb.conduit.v1 import conduit_pb2 as pb

PART_BYTES = 1 << 20
SPLIT_BYTES = PART_BYTES * 3 // 2
"""The size above which a batch is split. The margin spares a caller that aims at `PART_BYTES` itself."""
MAX_SAMPLES = 65_536
"""The node refuses a batch with more samples as a whole, so such a batch is not split."""


def split_request(request: pb.PublishRequest) -> Iterator[pb.PublishRequest]:
    """Yield the parts of a request. Each has one sample, or at most `PART_BYTES` of samples."""
    samples = request.samples
    if not 1 < len(samples) <= MAX_SAMPLES:
        yield request
        return
    sizes = list(map(len, samples))
    audience = request.audience if request.HasField("audience") else None
    first = size = 0
    for end, following in enumerate([*sizes[1:], PART_BYTES + 1], 1):
        size += sizes[end - 1]
        if size + following > PART_BYTES:
            yield pb.PublishRequest(
                samples=samples[first:end],
                stop_at_unmatched=request.stop_at_unmatched,
                audience=audience,
                largest_sample=0 if first else max(sizes),
            )
            first, size = end, 0


def add_part(total: PublishResult, part: PublishResult, unsent: int) -> PublishResult:
    """Add a part's result to those before it. If samples failed, the `unsent` later ones fail in the same way."""
    total = part._replace(
        accepted=total.accepted + part.accepted, spilled=total.spilled + part.spilled, again=total.again or part.again
    )
    if part.refused:
        return total._replace(refused=part.refused + unsent)
    if part.expired:
        return total._replace(expired=part.expired + unsent)
    return total._replace(dropped=part.dropped + unsent) if part.dropped else total
