"""Serializing a replication step."""

from random import Random

from forebay.msgstore import Put
from forebay.pb.store.v1 import mirror_pb2 as pb
from forebay.store.replication.primary import changes
from forebay.store.replication.steps import REQUEST_BYTES, ReceivedStep, Step

LARGE = Put(bytes(16), (b"head", Random(1).randbytes(3 * REQUEST_BYTES + 1)))


def decode(step):
    return [pb.FollowRequest.FromString(b"".join(request)) for request in step.encode()]


def test_a_step_without_changes_is_one_request():
    assert decode(Step(pb.FollowRequest(step=7))) == [pb.FollowRequest(step=7)]


def test_a_large_step_is_split_and_only_its_last_request_has_the_number():
    contents = [pb.MirrorContent(id=bytes([n]) * 16, data=bytes(REQUEST_BYTES // 3)) for n in range(3)]
    puts = [Put(each.id, (each.data,)) for each in contents]
    marks = [changes.marked("uid", b"name", value) for value in range(2)]
    assert decode(Step(pb.FollowRequest(step=7, repair=True), puts, marks)) == [
        pb.FollowRequest(contents=contents[:2]),
        pb.FollowRequest(contents=contents[2:], changes=marks, step=7, repair=True),
    ]


def test_large_body_is_sent_in_fragments_and_reassembled():
    received = ReceivedStep()
    for request in decode(Step(contents=[LARGE, LARGE])):
        assert request.ByteSize() < REQUEST_BYTES + 100
        received.add(request)
    assert b"".join(received.bodies[LARGE.id]) == b"".join(LARGE.parts)


def test_encoding_does_not_copy_bodies():
    buffers = [buffer for request in Step(contents=[LARGE]).encode() for buffer in request if len(buffer) > 100]
    assert buffers
    assert all(buffer.obj is LARGE.parts[1] for buffer in buffers)
