"""The manual's site shows each page as GitHub does, and its Python API has exactly the public names."""

import html
import re
import runpy
import subprocess
import sys
from importlib import import_module
from pkgutil import resolve_name
from types import SimpleNamespace

import griffe
import pytest
import yaml
from markdown import Markdown
from markdown_it import MarkdownIt

from support.common.environment import CHECKOUT

DOCS = CHECKOUT / "docs"
SETTINGS = yaml.safe_load((CHECKOUT / "mkdocs.yml").read_text())


def words(page: str) -> list[str]:
    """Return the words and tags of HTML, without the differences that a reader does not see."""
    page = re.sub(r"<!--.*?-->|</?(p|div|tbody)\b[^>]*>", " ", page, flags=re.DOTALL)
    page = re.sub(r'<(/?\w+)( start="\d+")?[^>]*>', r" <\1\2> ", page)
    return html.unescape(page).split()


def first_difference(text: str) -> str | None:
    """Return the first place where the site's Markdown differs from CommonMark with tables, which GitHub uses."""
    # Only the site shows the title of a code block.
    text = re.sub(r"(```\w+) title=.*", r"\1", text)
    site = Markdown(
        extensions=["tables", "md_in_html", "pymdownx.superfences", "pymdownx.highlight"],
        extension_configs={"pymdownx.highlight": {"use_pygments": False}},
    )
    on_site = [*words(site.convert(text)), "(end)"]
    on_github = [*words(MarkdownIt().enable(["table", "strikethrough"]).render(text)), "(end)"]
    for index, (ours, theirs) in enumerate(zip(on_site, on_github, strict=False)):
        if ours != theirs:
            before = " ".join(on_site[:index][-12:])
            return f"after '{before}', the site has '{ours}' and GitHub has '{theirs}'"
    return None


@pytest.mark.slow
def test_site_and_github_render_every_page_alike():
    differences = {str(page.relative_to(DOCS)): first_difference(page.read_text()) for page in DOCS.rglob("*.md")}
    assert {page: difference for page, difference in differences.items() if difference} == {}


@pytest.mark.quick("Steps:\\n- One\\n-Steps:\\n\\n- One\\n")
@pytest.mark.parametrize(
    ("broken", "repaired"),
    [
        ("1. One\n\n   More\n\n2. Two\n", "1. One\n\n    More\n\n2. Two\n"),
        ("1. One\n\nText\n\n2. Two\n", "1. One\n\n    Text\n\n2. Two\n"),
        ("Steps:\n- One\n", "Steps:\n\n- One\n"),
        ("- One\n  - Inner\n", "- One\n    - Inner\n"),
        ("Text\n| A |\n|---|\n| b |\n", "Text\n\n| A |\n|---|\n| b |\n"),
        ("| A |\n|---|\n| `b|c` |\n", "| A |\n|---|\n| `b` or `c` |\n"),
    ],
)
def test_markdown_that_renders_differently_is_found(broken, repaired):
    assert first_difference(broken)
    assert not first_difference(repaired)


@pytest.mark.slow
def test_python_api_lists_every_export_of_the_clients():
    pages = "".join(page.read_text() for page in (DOCS / "_generate/python_api").iterdir())
    listed = [resolve_name(name) for name in re.findall(r"(?m)^::: (\S+)", pages)]
    clients = "bridge", "conduit", "conduitservice", "router", "sync"
    packages = ["forebay.client", *(f"forebay.client.{name}" for name in clients), "forebay.testing"]
    exports = {f"{package}.{name}" for package in packages for name in import_module(package).__all__}
    missing = {name for name in exports if resolve_name(name) not in listed}
    # The page of the gRPC API describes the protobuf types.
    assert {name for name in missing if not hasattr(resolve_name(name), "DESCRIPTOR")} == set()


@pytest.mark.slow
def test_signatures_of_the_python_api_are_up_to_date():
    command = [sys.executable, DOCS / "_generate/generate_python_api.py", "--check"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (0, "")


@pytest.mark.slow
def test_python_api_has_signatures_on_a_git_host_and_directives_on_the_site():
    [hook] = SETTINGS["hooks"]
    on_page_markdown = runpy.run_path(str(CHECKOUT / hook))["on_page_markdown"]
    path = "reference/python-api/store.md"
    on_git_host = (DOCS / path).read_text()
    on_site = on_page_markdown(on_git_host, page=SimpleNamespace(file=SimpleNamespace(src_uri=path)))
    assert "    async publish(address: str, body: Body, *, " in on_git_host
    assert ":::" not in on_git_host
    assert "\n::: forebay.client.Store\n" in on_site


def test_python_api_on_a_git_host_has_the_types_and_first_sentence_of_a_blocking_method():
    page = (DOCS / "reference/python-api/announcer.md").read_text()
    assert "\n    swarms() -> Iterator[pb.Swarm]\n        Iterate over all swarms.\n" in page
    assert "\n    enable(forwarder: str) -> pb.Forwarder\n        Enable a disabled or suspended forwarder.\n" in page


def test_python_api_omits_the_members_that_are_not_pinned():
    code = '''
class Thread:
    def send(self): """Send a message to an internal thread."""
    def push(self): """Accept a message. Internal."""
    def join(self): """Internal: use `send`."""
    def stop(self): """Stop the thread.\\n\\nInternal."""
'''
    options = SETTINGS["plugins"][-1]["mkdocstrings"]["handlers"]["python"]["options"]
    extensions = griffe.load_extensions(*(str(CHECKOUT / path) for path in options["extensions"]))
    module = griffe.visit("example", CHECKOUT / "example.py", code, extensions=extensions)
    assert list(module["Thread"].members) == ["send"]
