"""Declares the form fields of actions, and reads their submitted values."""

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import NamedTuple

from forebay.console.source import ConsoleError


class Field(NamedTuple):
    """An input of a form."""

    name: str
    label: str
    hint: str = ""
    required: bool = False
    multiline: bool = False
    choices: tuple[str, ...] = ()
    keeps_spaces: bool = False


ENCODING = Field("encoding", "Body encoding", "Use hex for binary data.", choices=("text", "hex"))
EXPECTED = Field("expected", "The count of the selected messages", required=True)
ENDS = Field("ends", "The end of the counted messages")
UID = Field("uid", "The UID of the counted queue")
BODY = Field("body", "Body", multiline=True)


def input_text(name: str) -> str:
    """Return the text with which to prefill a form field for a name, such as that of an exchange.

    The name is quoted as a JSON string if it has unprintable characters or surrounding white space, which the field
    would lose. A name that starts with a quote is quoted too.
    """
    is_plain = name.isprintable() and name == name.strip() and not name.startswith('"')
    return name if is_plain else json.dumps(name)


@dataclass(frozen=True)
class Form:
    """The values that a user submitted in an HTML form. Each method raises `ConsoleError` for an invalid value."""

    values: Mapping[str, str]

    def text(self, field: Field) -> str:
        """Return the text that was submitted for a field, with LF line endings.

        A single-line field is stripped of surrounding white space, unless it has `keeps_spaces`.
        """
        value = self.values.get(field.name, "").replace("\r\n", "\n")
        value = value if field.multiline or field.keeps_spaces else value.strip()
        if field.required and not (value if field.keeps_spaces else value.strip()):
            raise ConsoleError(f"{field.label} is required")
        if field.choices and value and value not in field.choices:
            raise ConsoleError(f"{field.label}: {value!r} is not one of {', '.join(field.choices)}")
        return value

    def name(self, field: Field) -> str:
        """Return the name, such as that of an exchange, that was entered in a form field.

        A value that starts with a quote is decoded as a JSON string, which reverses `input_text`.
        """
        text = self.text(field)
        try:
            name = str(json.loads(text)) if text.startswith('"') else text
            name.encode()
        except ValueError:
            raise ConsoleError(f"{field.label}: {text[:40]!r} starts with a quote, but is not a JSON string") from None
        return name

    def integer(self, field: Field, default: int, minimum: int, maximum: int) -> int:
        """Return a whole number, or `default` if the field is empty."""
        text = self.text(field)
        if not text:
            return default
        if re.fullmatch(r"\d{1,3}(,\d{3})+", text):  # as the console's tables show it
            text = text.replace(",", "")
        if not (text.isascii() and text.isdigit() and len(text) <= 20 and minimum <= int(text) <= maximum):
            raise ConsoleError(f"{field.label}: {text[:40]!r} is not a whole number from {minimum} to {maximum}")
        return int(text)

    def expected(self) -> int:
        """Return the number of messages that the user has agreed to act on."""
        return self.integer(EXPECTED, 0, 1, 2**64 - 1)

    def ends(self) -> list[int]:
        """Return the positions at which a queue ended when its messages were counted, if the form has them."""
        return [Form({ENDS.name: word}).integer(ENDS, 0, 0, 2**64 - 1) for word in self.text(ENDS).split()]

    def check_count(self, found: int) -> None:
        """Refuse to act on `found` messages if the user has agreed to fewer."""
        if found > (expected := self.expected()):
            problem = f"the selection has grown from {expected:,} to {found:,}, so nothing was changed"
            raise ConsoleError(problem, "Check the new count, and confirm again.")

    def pairs(self, field: Field) -> dict[str, str]:
        """Return the `name: value` lines of a field."""
        found = {}
        for number, line in enumerate(self.text(field).split("\n"), 1):
            name, colon, value = (part.strip() for part in line.partition(":"))
            if line.strip() and not (name and colon):
                raise ConsoleError(f"{field.label}, line {number}: {line[:40]!r} must have the form `name: value`")
            if name in found:
                raise ConsoleError(f"{field.label}, line {number}: {name!r} is repeated; each name may occur once")
            if name:
                found[name] = value
        return found

    def body(self) -> bytes:
        """Return the message body that was entered in the form. If the user chose the encoding `hex`, it is decoded."""
        if self.text(ENCODING) != "hex":
            return self.text(BODY).encode()
        try:
            return bytes.fromhex(self.text(BODY))
        except ValueError as error:
            raise ConsoleError(f"Body: {error}", "Enter pairs of hex digits, or select the encoding text.") from None
