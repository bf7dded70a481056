"""Turns a section of the manual into a shell script, and checks the output that the section shows."""

import re
from pathlib import Path

from support.common.environment import CHECKOUT

DOCS = CHECKOUT / "docs"
BLOCK = re.compile(r'^```(\w+)(?: title="(.+?)")?\n(.*?)^```$', re.MULTILINE | re.DOTALL)
IN_BACKGROUND = """\
{{ {command}
}} > up.out &
until grep -qs 127.0.0.1 up.out; do kill -0 $!; sleep 0.1; done
"""


def blocks(page: str, heading: str, docs: Path = DOCS) -> list[tuple[str, str, str]]:
    """Return the language, title and text of each code block in a section or subsection."""
    _, level, rest, *_ = re.split(rf"\n(##+) {re.escape(heading)}\n", (docs / f"{page}.md").read_text())
    section = re.split(rf"\n#{{2,{len(level)}}} ", rest)[0]
    return BLOCK.findall(section)


def shell_script(page: str, heading: str, docs: Path = DOCS) -> str:
    """Return a script that runs the section's `sh` blocks, and saves each block with a `title` under that name.

    A block that starts with `forebay up` is left running, as in a second terminal.
    """
    script = ""
    for language, title, text in blocks(page, heading, docs):
        if title:
            script += f"cat > {title} <<'END_OF_FILE'\n{text}END_OF_FILE\n"
        elif language == "sh":
            script += IN_BACKGROUND.format(command=text) if text.startswith("forebay up") else text
    return script


def assert_shown_output(page: str, heading: str, output: str, varying: str = "…") -> None:
    """Assert that the output has the lines of the section's `text` blocks, in order.

    Spacing is ignored, and whatever matches the regular expression `varying` stands for any text.
    """
    remaining = (" ".join(line.split()) for line in output.splitlines())
    shown = [line for language, _, text in blocks(page, heading) if language == "text" for line in text.splitlines()]
    for line in shown:
        pattern = ".*".join(map(re.escape, re.split(varying, " ".join(line.split()))))
        assert any(re.fullmatch(pattern, each) for each in remaining), f"{line!r} is missing from:\n{output}"
