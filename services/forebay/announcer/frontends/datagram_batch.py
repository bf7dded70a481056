"""Receives and answers many UDP packets with one system call each way.

Python's socket module lacks Linux's `recvmmsg` and `sendmmsg`. A response reuses its request's message header, so no
address is converted to text and back.
"""

import ctypes
import mmap
import socket
import sys
from collections.abc import Sequence
from typing import NamedTuple

from forebay.announcer.frontends.single_datagrams import MAX_PACKET_BYTES, MAX_PACKETS
from forebay.announcer.wire.addresses import unmapped

IP_PKTINFO, IPV6_RECVPKTINFO = 8, 49
"""Linux socket options that report the local address at which each UDP packet arrived.

Not every Python version defines them.
"""
_WILDCARDS = ("0.0.0.0", "::")  # noqa: S104 only compared

_libc = ctypes.CDLL(None)
IS_AVAILABLE = sys.platform == "linux" and hasattr(_libc, "recvmmsg")
if IS_AVAILABLE:
    _libc.recvmmsg.argtypes = (ctypes.c_int, ctypes.c_void_p, ctypes.c_uint, ctypes.c_int, ctypes.c_void_p)
    _libc.sendmmsg.argtypes = (ctypes.c_int, ctypes.c_void_p, ctypes.c_uint, ctypes.c_int)


class _Header(ctypes.Structure):
    """`struct msghdr`."""

    _fields_ = (
        ("name", ctypes.c_void_p),
        ("name_length", ctypes.c_uint),
        ("vectors", ctypes.c_void_p),
        ("vector_count", ctypes.c_size_t),
        ("control", ctypes.c_void_p),
        ("control_length", ctypes.c_size_t),
        ("flags", ctypes.c_int),
    )


class _Message(ctypes.Structure):
    """`struct mmsghdr`."""

    _fields_ = (("header", _Header), ("length", ctypes.c_uint))


class _Layout(NamedTuple):
    """Sizes and offsets in bytes of an address family's `sockaddr` and `pktinfo`."""

    name_size: int
    address_at: int
    address_size: int
    info_size: int
    interface_at: int
    option: tuple[int, int]
    """The level and name of the socket option that makes the kernel report each packet's local address (`pktinfo`)."""


_LAYOUTS = {
    socket.AF_INET: _Layout(16, 4, 4, 12, 0, (socket.IPPROTO_IP, IP_PKTINFO)),
    socket.AF_INET6: _Layout(28, 8, 16, 20, 16, (socket.IPPROTO_IPV6, IPV6_RECVPKTINFO)),
}
# A slot holds the client's address, the ancillary data with the address that was asked, and the packet.
_CONTROL_AT, _PACKET_AT = 32, 128
_SLOT_BYTES = _PACKET_AT + MAX_PACKET_BYTES
_SLOTS = range(0, MAX_PACKETS * _SLOT_BYTES, _SLOT_BYTES)
_INT_BYTES = ctypes.sizeof(ctypes.c_uint)
_MESSAGE_BYTES = ctypes.sizeof(_Message)


class DatagramBatch:
    """Buffers for receiving and answering a batch of UDP packets on one socket.

    Each response is sent from the address at which its request arrived, because clients drop responses from any other
    address.
    """

    def __init__(self, sock: socket.socket, host: str) -> None:
        """Allocate the buffers for `sock`, which is non-blocking and is about to be bound to `host`."""
        self._socket = sock
        self._layout = layout = _LAYOUTS[sock.family]
        if is_wildcard := host in _WILDCARDS:
            sock.setsockopt(*layout.option, 1)
        # Unlike a bytearray, a map yields `bytes` when it is sliced, and cannot be resized by an assignment.
        self._memory = mmap.mmap(-1, _SLOTS.stop, flags=mmap.MAP_PRIVATE)
        self._vectors = (ctypes.c_size_t * (2 * MAX_PACKETS))()
        """One `struct iovec` for each packet buffer, with the buffer's memory address and length."""
        self._messages = (_Message * MAX_PACKETS)()
        base = ctypes.addressof(ctypes.c_char.from_buffer(self._memory))
        control_size = socket.CMSG_SPACE(layout.info_size) if is_wildcard else 0
        for index, at in enumerate(_SLOTS):
            self._vectors[2 * index : 2 * index + 2] = [base + at + _PACKET_AT, MAX_PACKET_BYTES]
            vector = ctypes.addressof(self._vectors) + 2 * index * ctypes.sizeof(ctypes.c_size_t)
            header = _Header(base + at, layout.name_size, vector, 1, base + at + _CONTROL_AT, control_size)
            self._messages[index].header = header
        self._messages_at = ctypes.addressof(self._messages)
        messages, vectors = memoryview(self._messages).cast("B"), memoryview(self._vectors).cast("B")
        self._initial = (messages, bytes(messages)), (vectors, bytes(vectors))
        self._received_lengths = _integers(messages, _Message.length.offset, _MESSAGE_BYTES)
        self._response_lengths = vectors.cast("L")[1::2]  # Linux defines size_t as unsigned long
        interface_at = _CONTROL_AT + socket.CMSG_LEN(0) + layout.interface_at
        self._interfaces = _integers(memoryview(self._memory), interface_at, _SLOT_BYTES)
        self._no_interfaces = memoryview(bytes(MAX_PACKETS * _INT_BYTES)).cast("I")

    def receive(self) -> list[tuple[bytes, bytes]]:
        """Receive a batch of waiting UDP packets, and return each with its packed source address.

        This overwrites the buffers of the previous batch.
        """
        for view, initial in self._initial:
            view[:] = initial
        count: int = _libc.recvmmsg(self._socket.fileno(), self._messages_at, MAX_PACKETS, 0, None)
        if count <= 0:
            return []
        self._interfaces[:] = self._no_interfaces  # the routing table selects the interface of a response
        memory, start = self._memory, self._layout.address_at
        end = start + self._layout.address_size
        packets = [
            (memory[at + _PACKET_AT : at + _PACKET_AT + length], memory[at + start : at + end])
            for at, length in zip(_SLOTS, self._received_lengths[:count], strict=False)
        ]
        return packets if end - start == 4 else [(packet, unmapped(address)) for packet, address in packets]

    def respond(self, responses: Sequence[bytes | None]) -> int:
        """Answer the packets of the batch in order, skipping None. Return the number that could not be sent."""
        memory, lengths = self._memory, self._response_lengths
        first = lost = 0
        for index, response in enumerate(responses):
            if response is not None and (length := len(response)) <= MAX_PACKET_BYTES:
                at = index * _SLOT_BYTES + _PACKET_AT
                memory[at : at + length] = response
                lengths[index] = length
            else:
                lost += self._send(first, index) + (response is not None)
                first = index + 1
        return lost + self._send(first, len(responses))

    def return_path(self, index: int) -> bytes:
        """Return the address data of the batch's packet at `index`, so that `respond_later` can answer it."""
        return self._memory[_SLOTS[index] : _SLOTS[index] + _PACKET_AT]

    def respond_later(self, return_path: bytes, response: bytes) -> int:
        """Send a delayed response to a packet of an earlier batch. Returns 1 if sending failed, and otherwise 0.

        This reuses the current batch's buffers, so call it only after that batch has been answered.
        """
        self._memory[:_PACKET_AT] = return_path
        return self.respond([response])

    def _send(self, first: int, end: int) -> int:
        """Send the prepared responses from buffer `first` up to but excluding `end`.

        Return the number of responses that the kernel refused.
        """
        lost = 0
        while first < end:
            sent: int = _libc.sendmmsg(
                self._socket.fileno(), self._messages_at + first * _MESSAGE_BYTES, end - first, 0
            )
            lost += sent <= 0
            first += max(sent, 1)
        return lost


def _integers(view: memoryview, offset: int, stride: int) -> memoryview:
    """Return a view of the same unsigned integer field in every element of an array of C structures.

    `offset` is the field's position and `stride` the structure's size, both in bytes.
    """
    return view.cast("I")[offset // _INT_BYTES :: stride // _INT_BYTES]
