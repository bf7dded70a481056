"""The fixture `import.tar.xz`: the manifests of a Store that `forebay import` has created, with `.forebay-imports`."""

import json
from pathlib import Path

from compat.fixtures import pack
from forebay.cli.manifests.importers import import_files
from forebay.cli.options import Output

DEFINITIONS = {"rabbit_version": "4.2.0", "vhosts": [{"name": "shop"}], "queues": [{"name": "mail", "vhost": "shop"}]}


def import_broker(directory: Path, **sections) -> None:
    """Import the definitions, with further sections, into the subdirectory `manifests`."""
    file = directory / "definitions.json"
    file.write_text(json.dumps(DEFINITIONS | sections))
    import_files([file], directory / "manifests", "", Output.JSON)


async def record_import(directory: Path, target: Path) -> None:
    import_broker(directory)
    pack(target / "import.tar.xz", {"manifests": directory / "manifests"})
