"""Reads the password files of Mosquitto, and checks passwords against their hashes. Errors never quote a line."""

import hashlib
import re
from base64 import b64decode
from collections.abc import Iterator
from hmac import compare_digest
from typing import NamedTuple

lazy from cryptography.hazmat.primitives.kdf.argon2 import Argon2id

MAX_NAME_LENGTH = 128
MAX_ITERATIONS = 1_000_000
CHEAP_ITERATIONS = 10_000
MAX_ARGON2_KIB = 64 << 10
MAX_ARGON2_PASSES = 10
MAX_ARGON2_LANES = 8

_DIGIT = "[A-Za-z0-9+/]"
_KEPT = f"{_DIGIT}{{24}}"
"""Regular expression for the first 144 bits of a SHA-512 digest, which `shorten_hashes` keeps."""
_REST = f"{_DIGIT}{{62}}=="
_BASE64 = f"(?:{_DIGIT}{{4}}){{3,32}}(?:{_DIGIT}{{2,3}}={{0,2}})?"
_SHA512 = re.compile(rf"\$(?:6|7\$([1-9][0-9]{{0,8}}))\$({_BASE64})\$({_KEPT}(?:{_REST})?)")
_ARGON2 = re.compile(rf"\$argon2id\$v=19\$m=([0-9]{{1,9}}),t=([0-9]{{1,9}}),p=([0-9]{{1,9}})\$({_BASE64})\$({_BASE64})")
_LONG_DIGEST = re.compile(rf"(:\$(?:6|7\$[0-9]+)\${_BASE64}\${_KEPT}){_REST}")


class PasswordFile(NamedTuple):
    """A parsed Mosquitto password file: the users' password hashes, and the errors of invalid lines."""

    hashes: dict[str, str]
    """The password hashes by user name. If a name appears on several lines, the last one is used."""
    problems: list[tuple[int, str]]
    """The line number and the problem of each invalid line."""


def parse_password_file(text: str) -> PasswordFile:
    """Read lines of the form `name:hash`."""
    found = PasswordFile({}, [])
    for number, name, hashed in _entries(text):
        if not (0 < len(name) <= MAX_NAME_LENGTH and name.isprintable()):
            found.problems.append((number, f"expected NAME:HASH, with a name of 1 to {MAX_NAME_LENGTH} characters"))
        elif problem := _hash_problem(hashed):
            found.problems.append((number, problem))
        else:
            found.hashes[name] = hashed
    return found


def listed_names(text: str) -> set[str]:
    """Return the user names in a password file. It does not validate the hashes, which saves time."""
    return {name for _, name, _ in _entries(text)}


def _entries(text: str) -> Iterator[tuple[int, str, str]]:
    """Yield (line number, user name, hash) for each line of a password file, except blanks and comments."""
    lines = text.replace("\r\n", "\n").replace("\r", "\n").split("\n")
    for number, raw in enumerate(lines, 1):
        line = raw.removeprefix("\ufeff").strip()
        if line and not line.startswith("#"):
            name, _, hashed = line.partition(":")
            yield number, name.strip(), hashed.strip()


def _hash_problem(hashed: str) -> str:
    if match := _SHA512.fullmatch(hashed):
        if int(match[1] or 1) > MAX_ITERATIONS:
            return f"the hash has {match[1]} iterations: create it with at most {MAX_ITERATIONS}"
        return ""
    if match := _ARGON2.fullmatch(hashed):
        memory, passes, lanes = map(int, match.group(1, 2, 3))
        if 0 < lanes <= MAX_ARGON2_LANES and 8 * lanes <= memory <= MAX_ARGON2_KIB and 0 < passes <= MAX_ARGON2_PASSES:
            return ""
        limits = f"m={MAX_ARGON2_KIB},t={MAX_ARGON2_PASSES},p={MAX_ARGON2_LANES}"
        return f"the hash has m={memory},t={passes},p={lanes}: create it with at most {limits}"
    return "expected NAME:HASH, with a $6$, $7$ or $argon2id$ hash: write the line with mosquitto_passwd"


def shorten_hashes(text: str) -> str:
    """Return a password file with each SHA-512 digest truncated.

    It accepts the same passwords, and compresses to less than half the size.
    """
    return _LONG_DIGEST.sub(r"\1", text)


def is_costly(hashed: str) -> bool:
    """Return whether checking a valid hash takes more than a few milliseconds."""
    match = _SHA512.fullmatch(hashed)
    return not match or int(match[1] or 1) > CHEAP_ITERATIONS


def verify_password(hashed: str, password: bytes) -> bool:
    """Return whether `password` matches the hash `hashed`, which must be well formed.

    An empty password never matches. The call blocks, but lets other threads run.
    """
    salt, expected = (b64decode(part + "==") for part in hashed.split("$")[-2:])
    if match := _ARGON2.fullmatch(hashed):
        memory, passes, lanes = map(int, match.group(1, 2, 3))
        function = Argon2id(salt=salt, length=len(expected), iterations=passes, lanes=lanes, memory_cost=memory)
        digest = function.derive(password)
    elif hashed.startswith("$7$"):
        digest = hashlib.pbkdf2_hmac("sha512", password, salt, int(hashed.split("$")[2]))
    else:
        digest = hashlib.sha512(password + salt).digest()
    return compare_digest(digest[: len(expected)], expected) and bool(password)
