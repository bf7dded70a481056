"""A MkDocs hook that gives the site the full Python reference, in place of the lists of signatures."""

from pathlib import Path

from mkdocs.structure.pages import Page

TEMPLATES = Path(__file__).with_name("python_api")


def on_page_markdown(markdown: str, *, page: Page, **_: object) -> str:
    """Return the template of a page of the Python API, whose directives mkdocstrings expands."""
    source = Path(page.file.src_uri)
    if source.parent == Path("reference/python-api"):
        return (TEMPLATES / f"{source.name}.in").read_text()
    return markdown
