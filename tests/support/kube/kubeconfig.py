"""A kubeconfig for a fake API server."""

import json
from pathlib import Path


def write_kubeconfig(directory: Path, url: str) -> str:
    """Return the path of a new file that names the server, and no credentials."""
    content = {
        "current-context": "fake",
        "contexts": [{"name": "fake", "context": {"cluster": "fake"}}],
        "clusters": [{"name": "fake", "cluster": {"server": url}}],
    }
    (directory / "kubeconfig").write_text(json.dumps(content))
    return str(directory / "kubeconfig")
