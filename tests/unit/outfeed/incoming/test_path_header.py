"""A path identity goes to the front of the Path header, and changes nothing else."""

import pytest

from forebay.outfeed.incoming.path_header import with_identity

BODY = b"\r\n\r\nPath: quoted!x\r\n.\r\n"
LONG = b"a!" * 495 + b"x"


@pytest.mark.parametrize(
    ("before", "after"),
    [
        (b"Path: a!x", b"Path: hub!a!x"),
        (b"Return-Path: <a>\r\nPATH:\t a!x", b"Return-Path: <a>\r\nPATH:\t hub!a!x"),
        (b"Path: \r\n a!\r\n x", b"Path: \r\n hub!a!\r\n x"),
        (b"Path: \r\nPath: x", b"Path: \r\nPath: hub!x"),
        (b"Path: HUB!x", b"Path: HUB!x"),
        (b"Path: hub2!x", b"Path: hub!hub2!x"),
        (b"Path:  ", b"Path:  "),
        pytest.param(b"Path: " + LONG, b"Path: hub\r\n !" + LONG, id="a long line is folded"),
    ],
)
def test_identity_is_prepended_once(before, after):
    assert with_identity(before + BODY, b"hub") == after + BODY
