"""The lines and hashes of a Mosquitto password file."""

import pytest
from cryptography.hazmat.primitives.kdf.argon2 import Argon2id

from forebay.api.password_file import parse_password_file, shorten_hashes, verify_password
from support.peers.mosquitto import password_line

LINE = password_line("oven", "secret")


def test_file_from_a_windows_editor_reads_like_a_clean_one():
    assert parse_password_file(f"\ufeff# Ovens\r\n\r\n {LINE.strip()} \r\n") == parse_password_file(LINE)


@pytest.mark.parametrize(
    "line",
    [
        "a:hunter2",
        "hunter2",
        LINE[4:],
        LINE[:-10],
        LINE.replace("$101$", "$0$"),
        LINE.replace("$101$", "$99999999$"),
        "a:$argon2id$v=19$m=4000000,t=1,p=1$AAAAAAAAAAAAAAAA$AAAAAAAAAAAAAAAA",
    ],
)
def test_invalid_line_is_reported_without_its_content(line):
    hashes, [(number, problem)] = parse_password_file(LINE + line)
    assert (hashes, number) == (parse_password_file(LINE).hashes, 2)
    assert "hunter2" not in problem


def test_shortened_and_argon2_hashes_accept_only_their_password():
    argon2 = Argon2id(salt=bytes(16), length=64, iterations=1, lanes=1, memory_cost=8).derive_phc_encoded(b"secret")
    hashes = parse_password_file(shorten_hashes(f"{LINE}other:{argon2}")).hashes
    assert len(hashes["oven"]) < len(LINE) / 2
    for name in ("oven", "other"):
        assert [verify_password(hashes[name], each) for each in (b"secret", b"Secret", b"")] == [True, False, False]
