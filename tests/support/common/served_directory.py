"""Serves a directory of manifests with `forebay up`."""

from contextlib import asynccontextmanager

import yaml

from integration.console.installation import Installation
from support.common.ports import free_port


@asynccontextmanager
async def serving(directory):
    """Serve a directory's manifests on free ports."""
    site = Installation(directory)
    site.manifests = [each for file in directory.glob("*.yaml") for each in yaml.safe_load_all(file.read_text())]
    [listeners] = [each["spec"]["listeners"] for each in site.manifests if each["kind"] == "Store"]
    site.ports["main"] = {name: free_port() for name in ("grpc", "health", *listeners)}
    listeners.update({name: {"port": port} for name, port in site.ports["main"].items()})
    async with site.up("--console", f"127.0.0.1:{free_port()}"):
        yield site
