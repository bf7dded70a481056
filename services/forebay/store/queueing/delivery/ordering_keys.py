"""Extracts the ordering key from a message, and finds queue settings that conflict with ordering. No I/O."""

from collections.abc import Callable
from hashlib import sha256

from forebay.api.setting_values import OrderingKey
from forebay.common.errors import FailedPreconditionError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.backing.registry import BUILT_IN
from forebay.store.queueing.spec import QueueSpec

MAX_KEY_LENGTH = 200
"""Maximum number of characters of an ordering key that are kept unchanged.

A longer key is truncated, and a hash of the whole key is appended. This limits the memory per key.
"""
DIGEST_LENGTH = 32

NO_ACK = "a client that does not acknowledge cannot tell it when a message is finished: consume with acknowledgements"
CLAIM = (
    "a reader with a claim, such as an archive or Spark, takes messages by position and not by key: "
    "bind another queue to the same addresses for that reader"
)


def key_reader(setting: str) -> Callable[[bytes], str]:
    """Return a function that extracts the ordering key from a serialized message.

    `setting` selects the message's address or one of its headers. The function returns "" if the message has no key.
    """
    name = setting.removeprefix(OrderingKey.HEADER)
    is_address = setting == OrderingKey.ADDRESS
    parse = pb.Message.FromString

    def read_key(content: bytes) -> str:
        key: str = parse(content).address if is_address else parse(content).headers.get(name, "")
        if len(key) > MAX_KEY_LENGTH:
            return f"{key[:MAX_KEY_LENGTH]}...{sha256(key.encode()).hexdigest()[:DIGEST_LENGTH]}"
        return key

    return read_key


def find_conflict(spec: QueueSpec, *, claimed: bool = False) -> str:
    """Return why a queue's ordering key conflicts with its other settings or its claim, with the remedy.

    `claimed` says that a reader, such as Spark, has exclusive use of the queue. The result is empty if there is no
    conflict, or if the queue has no ordering key.
    """
    if not spec.ordering_key:
        return ""
    if spec.max_priority and not spec.high_priority:
        return "a message with a higher priority would overtake earlier ones of its key: use a queue without priorities"
    if spec.implementation != BUILT_IN:
        return f"the implementation {spec.implementation!r} cannot keep waiting messages on disk: use {BUILT_IN!r}"
    return CLAIM if claimed else ""


def refusal(spec: QueueSpec, problem: str) -> FailedPreconditionError:
    """Return the error for a client that a queue with an ordering key cannot serve."""
    text = f"queue {spec.name} has the ordering key {spec.ordering_key!r}, and {problem}"
    return FailedPreconditionError(text, reason="ORDERING_KEY")
