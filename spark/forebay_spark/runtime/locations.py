"""Locations of outputs, checkpoints and reports: local paths, object storage, and other Hadoop file systems."""

import os
import re
from dataclasses import dataclass, replace
from pathlib import Path, PurePosixPath

from forebay.common.bucket_uris import FORMS, is_azure_or_google
from forebay_spark.errors import SHARING_REMEDY, OptionError

_URI = re.compile(r"(?P<scheme>[A-Za-z][A-Za-z0-9+.-]*):(?=/|$)(//(?P<authority>[^/]*))?(?P<path>.*)", re.DOTALL)
_BUCKET = re.compile(r"[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]")
_GLOB_CHARACTER = re.compile(r"[\\*?\[\]{}]")
_AZURE_AUTHORITY = re.compile(r"(abfs|wasb)s?://[a-z0-9$-]+@[A-Za-z0-9.-]+")
"""Matches `CONTAINER@HOST`, the only use of `@` that is not a credential."""
_FORMS = f"specify a path, file:///PATH, {FORMS}"
_KEY_VARIABLES = {**dict.fromkeys(("abfs", "abfss"), "AZURE_STORAGE_ACCOUNT_KEY"), "gs": "GOOGLE_SERVICE_ACCOUNT_KEY"}
_REFUSED = {
    **dict.fromkeys(("http", "https"), "their directories cannot be listed"),
    "s3n": "Hadoop has removed that file system",
}


@dataclass(frozen=True, order=True)
class Location:
    """A file or directory on the local file system, in object storage, or on another Hadoop file system."""

    path: PurePosixPath
    """Absolute path. As in Hadoop, it is literal: `%20` is three characters."""
    bucket: str = ""
    """Name of the S3 bucket, or empty if the location is not on S3."""
    file_system: str = ""
    """The `SCHEME://AUTHORITY` part of the URI, such as `gs://lake` or `hdfs://namenode:8020`.

    It is empty for a local path and for S3.
    """

    @classmethod
    def of(cls, path: Path) -> Location:
        """Return the location of a local path."""
        return cls(PurePosixPath(os.path.realpath(path) if ".." in path.parts else path.absolute()))

    @classmethod
    def parse(cls, text: str) -> Location:
        """Parse a path or URI. Raises `OptionError`."""
        if not text.strip():
            raise OptionError(f"the location is empty: {_FORMS}")
        if not (uri := _URI.fullmatch(text)):
            return cls.of(Path(text))
        scheme, authority = uri["scheme"].lower(), uri["authority"] or ""
        file_system = f"{scheme}://{authority}"
        _refuse_credentials(text, scheme, authority)
        path = PurePosixPath("/" + uri["path"].lstrip("/"))
        if scheme == "file":
            if authority not in ("", "localhost") or not uri["path"]:
                raise OptionError(f"invalid URI {text!r}: an absolute path follows three slashes, e.g. file:///data")
            return cls.of(Path(path))
        if scheme in _REFUSED:
            raise OptionError(f"{scheme}:// URIs are not supported, because {_REFUSED[scheme]}: {_FORMS}")
        if ".." in path.parts:
            raise OptionError(f"invalid URI {text!r}: the path must not contain '..'")
        if scheme not in ("s3", "s3a"):
            return cls(path, file_system=file_system)
        if not _BUCKET.fullmatch(authority):
            raise OptionError(
                f"invalid bucket {authority!r} in {text!r}: must be 3 to 63 lower-case letters, digits, '.' and '-'; "
                "the server's address belongs in AWS_ENDPOINT_URL"
            )
        return cls(path, authority)

    @property
    def is_local(self) -> bool:
        """Whether this is a path on a mounted file system."""
        return not (self.bucket or self.file_system)

    @property
    def is_azure_or_google(self) -> bool:
        """Whether this is on Azure Blob Storage or Google Cloud Storage."""
        return is_azure_or_google(self.file_system)

    @property
    def uri(self) -> str:
        """The location as a URI for Spark's writers.

        It has a scheme, so Spark does not resolve it against `fs.defaultFS`.
        """
        return f"s3a://{self.bucket}{self.path}" if self.bucket else f"{self.file_system or 'file://'}{self.path}"

    @property
    def pattern(self) -> str:
        """The location as a URI for Spark's readers, with glob characters escaped so that they are not expanded."""
        return _GLOB_CHARACTER.sub(r"\\\g<0>", self.uri)

    @property
    def name(self) -> str:
        """The last component of the path."""
        return self.path.name

    @property
    def parent(self) -> Location:
        """The directory that contains this location."""
        return replace(self, path=self.path.parent)

    def __truediv__(self, child: str | PurePosixPath) -> Location:
        return replace(self, path=self.path / child)

    def __str__(self) -> str:
        return str(self.path) if self.is_local else self.uri


def _refuse_credentials(text: str, scheme: str, authority: str) -> None:
    has_user = "@" in authority and not _AZURE_AUTHORITY.fullmatch(f"{scheme}://{authority}")
    if has_user or (scheme != "file" and ":" in authority and "@" in text):
        variables = _KEY_VARIABLES.get(scheme, "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
        raise OptionError(f"a URI must not contain credentials: set {variables}")
    if scheme.startswith("abfs") and re.search(r"\?(.*&)?sig=", text):
        raise OptionError("a URI must not contain a SAS: set AZURE_STORAGE_SAS_TOKEN")


def missing_file_problem(file: str, *, on_driver: bool) -> str:
    """Return the error text for a file that the driver has listed, but that an executor cannot find.

    `on_driver` says whether the driver can still find the file.
    """
    if on_driver:
        return f"an executor cannot find {file}: {SHARING_REMEDY}"
    return f"{file} was removed after it was listed, e.g. by a merge of small files: run the job again"


def parse_local_path(text: str) -> Path:
    """Parse a path or a `file:` URI. Raises `OptionError` for any other URI."""
    location = Location.parse(text)
    if not location.is_local:
        scheme = text.partition(":")[0]
        raise OptionError(f"{scheme}:// URIs are not supported here: specify a path on a mounted file system")
    return Path(location.path)
