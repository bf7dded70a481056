"""Reads and writes `replica.state`: a replica's cluster identity, epoch, position and history. All functions block.

The file has two slots of fixed size, each a CRC-32 in hexadecimal and a line of JSON. They are overwritten in turn,
so that a torn write leaves one of them intact and saving works on a full disk.
"""

import json
import os
import zlib
from pathlib import Path

from google.protobuf.json_format import MessageToDict, ParseDict

from forebay.common.errors import SettingsError
from forebay.msgstore import RealDisk, replace
from forebay.pb.store.v1 import mirror_pb2 as pb
from forebay.runtime.os_features import sync_data

NAME = "replica.state"
VERSION = 2
"""Version 1, which is still read, has no `history`."""
SLOT_BYTES = 4096
CRC_DIGITS = 8


def read(directory: Path) -> pb.ReplicaState | None:
    """Read the replica's state file in `directory`, or return None if the file does not exist.

    Raises `SettingsError` if a newer release wrote the file in another format.
    """
    try:
        content = (directory / NAME).read_bytes()
    except FileNotFoundError:
        return None
    for slot in (content[:SLOT_BYTES], content[SLOT_BYTES:]):
        crc, text = slot[:CRC_DIGITS], slot[CRC_DIGITS:]
        if text and crc == _crc(text):
            fields = json.loads(text)
            if (version := fields.pop("version")) not in range(1, VERSION + 1):
                problem = f"has format version {version!r}, and this release reads {VERSION}: upgrade Forebay"
                raise SettingsError(f"{directory / NAME} {problem}")
            return ParseDict(fields, pb.ReplicaState())
    return pb.ReplicaState(damaged=True)


def write(directory: Path, state: pb.ReplicaState) -> None:
    """Write the replica's state to its state file in `directory`, and sync the file to disk."""
    text = f" {json.dumps({'version': VERSION, **MessageToDict(state)})}".ljust(SLOT_BYTES - CRC_DIGITS - 1) + "\n"
    slot = _crc(text.encode()) + text.encode()
    if not (directory / NAME).exists():
        replace(RealDisk(directory), NAME, slot * 2)
        return
    with (directory / NAME).open("r+b", buffering=0) as file:
        for offset in (0, SLOT_BYTES):
            os.pwrite(file.fileno(), slot, offset)
            sync_data(file.fileno())


def _crc(text: bytes) -> bytes:
    return b"%08x" % zlib.crc32(text)
