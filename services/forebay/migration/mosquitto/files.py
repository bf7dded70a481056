"""Recognizes Mosquitto's configuration files, and parses their lines into settings.

It also locates the other files that those settings refer to, such as password and ACL files.
"""

import re
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path, PureWindowsPath
from typing import NamedTuple

from forebay.common.command_errors import InputError

Notes = list[tuple[str, str, str]]
"""A list of (place, setting, reason) for everything that was not converted exactly."""

_FLAGS = re.MULTILINE | re.IGNORECASE
_CONFIGURATION = re.compile(
    r"^[ \t]*((listener|port)[ \t]+[0-9]"
    r"|(allow_anonymous|password_file|acl_file|include_dir|persistence|log_dest|connection)[ \t]+[^\s:=])",
    _FLAGS,
)
_COMPANION = re.compile(
    r"^[ \t]*(topic|pattern)[ \t]+[^\s:=]|^[^:\n]{1,200}:\$(6|7|argon2id)\$|^-----BEGIN ",
    _FLAGS,
)


def is_configuration(path: Path, text: str) -> bool:
    """Return whether a file is mosquitto.conf or a part of it."""
    return bool(_CONFIGURATION.search(text) or (path.name.lower() == "mosquitto.conf" and text.strip()))


def is_mosquitto_file(path: Path, text: str) -> bool:
    """Return whether a file looks like one of Mosquitto's configuration, password, ACL or certificate files."""
    return is_configuration(path, text) or bool(_COMPANION.search(text))


class Setting(NamedTuple):
    """A line of a configuration or ACL file."""

    file: Path
    line: int
    """The setting's line number in its file, or 0 for a default value that is not written in the file."""
    name: str
    value: str

    @property
    def word(self) -> str:
        """The first word of the value, in lower case."""
        return next(iter(self.value.lower().split()), "")

    def note(self, reason: str) -> tuple[str, str, str]:
        """Return a (place, name, reason) note which says that this setting was not converted exactly.

        The note omits the value, which may be a password.
        """
        return f"{self.file}:{self.line or 'default'}", self.name, reason

    def invalid(self, expected: str) -> InputError:
        """Return the error to raise for an invalid value of this setting."""
        return InputError(f"{self.file}:{self.line}: invalid {self.name} {self.value!r:.200}", f"Expected {expected}.")

    def flag(self) -> bool:
        """Return a Boolean value. Raises `InputError`."""
        if self.word not in ("true", "false", "1", "0"):
            raise self.invalid("true or false")
        return self.word in ("true", "1")

    def number(self) -> int:
        """Return the setting's value as an integer. Raises `InputError` if it is not a whole number."""
        if not re.fullmatch(r"-?[0-9]{1,18}", self.word):
            raise self.invalid("a whole number")
        return int(self.word)


def settings_of(path: Path, text: str) -> Iterator[Setting]:
    """Parse a Mosquitto configuration or ACL file, and yield a `Setting` for each `NAME VALUE` line.

    Comments and blank lines are skipped. Raises `InputError`.
    """
    for number, line in enumerate(text.split("\n"), 1):
        words = line.removeprefix("\ufeff").strip().split(maxsplit=1)
        if words and not words[0].startswith("#"):
            if not re.fullmatch(r"[\w.-]{1,100}", words[0]):
                raise InputError(f"{path}:{number} is not a setting", "Write NAME VALUE, or start the line with #.")
            yield Setting(path, number, words[0].lower(), "".join(words[1:]))


class Files:
    """Locates and reads the files that Mosquitto's configuration refers to, such as password and ACL files.

    The configuration may have been copied from another machine. A file is therefore looked for in three places: among
    the files given on the command line, at its configured path, and below the directory of the configuration file.
    """

    def __init__(self, given: Mapping[Path, str], home: Path, read: Callable[[Path], str], notes: Notes) -> None:
        self.used: set[Path] = set()
        """The resolved paths of the files that were read."""
        self._given = given
        self._home = home
        self._read = read
        self._notes = notes

    def find(self, setting: Setting, exists: Callable[[Path], bool] = Path.is_file) -> Path | None:
        """Return the path of the file that a Mosquitto setting refers to, or None if it cannot be found.

        The file may be found in another place than the setting says, such as next to the configuration file. A message
        for the user then records which file was used.
        """
        text = re.split(r"\s#", setting.value)[0].strip().strip('"')
        written = PureWindowsPath(text)  # It accepts both kinds of slashes.
        parts = written.parts[bool(written.anchor) :]
        stated = self._home / text
        given = [path for path in self._given if path.name == written.name]
        copies = (self._home.joinpath(*parts[start:]) for start in range(len(parts)))
        candidates: list[Path] = [*(given if len(given) == 1 else []), stated, *copies]
        for path in candidates if parts else []:
            try:
                if not exists(path):
                    continue
            except OSError:
                continue
            if path != stated:
                self._notes.append(setting.note(f"read from {path}"))
            return path
        return None

    def require(self, setting: Setting, exists: Callable[[Path], bool] = Path.is_file) -> Path:
        """Return the existing path that a setting names. Raises `InputError` if there is none."""
        if path := self.find(setting, exists):
            return path
        problem = f"{setting.file}:{setting.line}: the {setting.name} {setting.value!r:.200} was not found"
        raise InputError(problem, f"Copy it into {self._home.resolve()}, or correct that line.")

    def read(self, path: Path) -> str:
        """Return the content of a file. Raises `InputError` or `OSError`."""
        self.used.add(path.resolve())
        return self._given[path] if path in self._given else self._read(path)
