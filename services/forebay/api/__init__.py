"""Models and parsers for Forebay's custom resources. One schema validates input from kubectl, files and gRPC."""

from forebay.api.errors import ApiError, ManifestError, SecretError, UidsError
from forebay.api.inheritance import apply_defaults
from forebay.api.manifests import Manifests, ParsedManifest, read_files, read_objects
from forebay.api.secrets import references
from forebay.api.uids import with_uids
from forebay.api.violations import Violation

# Former names, kept for compatibility.
Reading = ParsedManifest
complete = apply_defaults

__all__ = [
    "ApiError",
    "ManifestError",
    "Manifests",
    "ParsedManifest",
    "Reading",
    "SecretError",
    "UidsError",
    "Violation",
    "apply_defaults",
    "complete",
    "read_files",
    "read_objects",
    "references",
    "with_uids",
]
