"""Writes a file that lists the messages which a migration may have stored twice in the target broker."""

import json
import os
from collections.abc import Sequence
from hashlib import sha256
from pathlib import Path

from forebay.common.command_errors import CliError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.amqp_codec.errors import AmqpError
from forebay.store.amqp_codec.properties import Properties, exchange_of


def record_duplicates(path: Path, queue: str, messages: Sequence[pb.Message]) -> None:
    """Append one JSON line for each possibly duplicated message to the file at `path`.

    The file is synced to disk, so that the lines survive if the process is killed. Raises `CliError`.
    """
    lines = "".join(json.dumps({"queue": queue, **identify(message)}) + "\n" for message in messages)
    try:
        with path.open("a", encoding="utf-8") as file:
            file.write(lines)
            file.flush()
            os.fsync(file.fileno())
    except OSError as error:
        raise CliError(f"cannot write {path}: {error.strerror}", "Specify another file with --duplicates.") from None


def identify(message: pb.Message) -> dict[str, str | None]:
    """Return the fields by which a user can recognize a message without seeing its body.

    They are the exchange, routing key, message ID, correlation ID, and SHA-256 hash of the body.
    """
    try:
        properties = Properties.decode(message.amqp_properties)
    except AmqpError:
        properties = Properties()
    return {
        "exchange": exchange_of(message),
        "routing_key": message.address,
        "message_id": properties.text("message_id"),
        "correlation_id": properties.text("correlation_id"),
        "body_sha256": sha256(message.body).hexdigest(),
    }
