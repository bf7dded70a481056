"""Sending manifests to running services."""

import asyncio
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from uuid import uuid4

from forebay.api import Manifests, read_files, with_uids
from forebay.api.uids import NAME, identified, read_uids, title
from forebay.cli.errors import CliError, InputError, UndoneError
from forebay.cli.hosting.servicekind import services_of
from forebay.cli.hosting.targets import grpc_address
from forebay.cli.manifests.applyreport import Answer, identity_of, print_answers
from forebay.cli.manifests.documents import document_of
from forebay.cli.manifests.revision import next_revision
from forebay.cli.options import Output
from forebay.client import ConfigClient
from forebay.pb.config.v1 import config_pb2 as pb
from forebay.runtime import AbortedError, ConfigDocument, Secret, UnimplementedError


@dataclass(frozen=True)
class ApplyMode:
    """How files are applied."""

    merge: bool = False
    dry_run: bool = False


async def apply_files(
    files: Sequence[Path], addresses: Sequence[str], data: Path, tls: Path | None, output: Output, mode: ApplyMode
) -> None:
    """Apply files to services, and print what happens to each resource.

    Raises `UndoneError` when one was not applied, and `ServiceError` or `ManifestError`.
    """
    manifests = read_files(files, partial=mode.merge)
    addresses = addresses or [grpc_address(service) for service in services_of(manifests)]
    if not addresses:
        raise InputError("the files name no service", "Add its file with -f, or use --merge --address HOST:PORT.")
    statuses = await asyncio.gather(*(status_of(address, tls) for address in addresses))
    document = prepare(manifests, statuses, data, mode)
    answers = await asyncio.gather(*(plan(address, tls, document, mode) for address in addresses))
    if not mode.dry_run:
        answers = [answer._replace(response=await send(answer.address, tls, document, mode)) for answer in answers]
    print_answers(answers, output, dry_run=mode.dry_run)
    results = [result for answer in answers for result in answer.response.results]
    if refused := {identity_of(result) for result in results if not result.applied}:
        total = len(set(map(identity_of, results)))
        raise UndoneError(
            f"{len(refused)} of {total} resources {'would not be' if mode.dry_run else 'were not'} applied"
        )


def prepare(
    manifests: Manifests, statuses: Sequence[pb.GetStatusResponse], data: Path, mode: ApplyMode
) -> ConfigDocument:
    """Return the document to send, with UIDs and a revision. These are recorded in `data` if that exists."""
    current = max(status.revision for status in statuses)
    known = read_uids(data / NAME) | known_uids(statuses)
    uids = {title(each): each.metadata.uid or known.get(title(each)) or str(uuid4()) for each in manifests.resources}
    manifests = replace(manifests, resources=tuple(identified(each, uids) for each in manifests.resources))
    revision = current + 1
    if not mode.dry_run and data.is_dir():
        manifests, revision = with_uids(manifests, data), next_revision(data, current)
    if not mode.merge:
        return document_of(manifests, revision)
    # All Secrets are sent, since resources that only the service knows may refer to them.
    secrets = {name: {key: Secret(value) for key, value in keys.items()} for name, keys in manifests.secrets.items()}
    return ConfigDocument(revision, tuple(each.manifest() for each in manifests.resources), secrets)


async def status_of(address: str, tls: Path | None) -> pb.GetStatusResponse:
    """What a service has now."""
    async with ConfigClient.connect(address, tls) as client:
        return await client.status()


async def plan(address: str, tls: Path | None, document: ConfigDocument, mode: ApplyMode) -> Answer:
    """Return the answer that one service expects to give. Raises `CliError` if it does not support the mode."""
    async with ConfigClient.connect(address, tls) as client:
        try:
            planned = await client.plan(document, merge=mode.merge)
        except UnimplementedError as error:
            # Such a service would ignore `merge`, and delete everything else.
            if mode.merge or mode.dry_run:
                raise CliError(f"{address} supports neither --merge nor --dry-run", "Upgrade it first.") from error
            return Answer(address, pb.ApplyResponse())
    if not planned.changes:
        raise InputError(f"the files lack the service at {address}", "Add its file with -f, or use --merge.")
    return Answer(address, pb.ApplyResponse(revision=planned.revision, results=planned.results), planned.changes)


async def send(address: str, tls: Path | None, document: ConfigDocument, mode: ApplyMode) -> pb.ApplyResponse:
    """Apply a document to one service. Raises `AbortedError` when someone else was faster."""
    async with ConfigClient.connect(address, tls) as client:
        response = await client.apply(document, merge=mode.merge)
    if response.ignored:
        raise AbortedError(f"{address} has got revision {response.revision} from elsewhere meanwhile; apply again")
    return response


def known_uids(statuses: Iterable[pb.GetStatusResponse]) -> dict[str, str]:
    """Return the UIDs of the services' resources, by `Kind/namespace/name`."""
    return {
        "/".join(identity_of(result)): result.uid for status in statuses for result in status.resources if result.uid
    }
