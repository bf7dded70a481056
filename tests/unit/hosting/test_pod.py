"""Reading and using the configuration that is mounted in a pod."""

import os

import pytest

from forebay.cli.errors import ConfigurationError, InputError
from forebay.hosting.pod import PodHost, find_resource, last_applied_revision, read_document, service_host
from forebay.hosting.service_kind import OUTFEED, STORE
from forebay.router.configuration import RouterEnvironment
from forebay.router.service import RouterService
from forebay.runtime import HostSettings
from forebay.runtime.config.document import ConfigDocument, encode
from forebay.runtime.security.secret import Secret
from integration.runtime.echo import EchoService
from support.common.manifests import NAMESPACE, outfeed, peerfeed, spill, store

MANIFESTS = (spill(), outfeed(listeners={"nntp": {"port": 1190}}), peerfeed("a"))


def mount(directory, revision, data, version="1"):
    """Write files as Kubernetes does: behind a symlink that is replaced atomically."""
    fresh = directory / f"..{version}"
    fresh.mkdir(parents=True)
    (fresh / "revision").write_text(revision)
    (fresh / "document").write_bytes(data)
    (directory / "..new").symlink_to(fresh.name)
    os.replace(directory / "..new", directory / "..data")
    for name in ("revision", "document"):
        if not (directory / name).is_symlink():
            (directory / name).symlink_to(f"..data/{name}")


def test_mounted_document_takes_its_revision_from_the_revision_file(tmp_path):
    secrets = {f"{NAMESPACE}/redis": {"url": Secret("redis://:hush@r.example")}}
    mount(tmp_path, "7\n", encode(ConfigDocument(1, MANIFESTS, secrets)))
    assert read_document(tmp_path) == ConfigDocument(7, MANIFESTS, secrets)


def test_document_and_revision_are_read_from_the_same_mount_version(tmp_path):
    mount(tmp_path, "7", encode(ConfigDocument(1, MANIFESTS[:2])))
    mount(tmp_path, "8", encode(ConfigDocument(1, MANIFESTS)), version="2")
    assert read_document(tmp_path) == ConfigDocument(8, MANIFESTS)


@pytest.mark.parametrize(
    ("revision", "data", "problem"),
    [
        ("7", encode(ConfigDocument(1, MANIFESTS))[:-5], "document is truncated"),
        ("7", b"", "document is truncated"),
        ("7", b"{}", "document is not zlib-compressed"),
        ("", encode(ConfigDocument(1)), "revision is not a number"),
        ("seven", encode(ConfigDocument(1)), "revision is not a number"),
        ("0", encode(ConfigDocument(1)), "revision must be at least 1, not 0"),
    ],
)
def test_corrupt_mounted_configuration_is_reported_with_its_path(tmp_path, revision, data, problem):
    mount(tmp_path, revision, data)
    with pytest.raises(ConfigurationError, match=problem) as caught:
        read_document(tmp_path)
    assert str(tmp_path) in caught.value.message
    assert "pod restarts" in caught.value.remedy


@pytest.mark.parametrize("missing", ["revision", "document"])
def test_missing_mounted_file_is_a_configuration_error(tmp_path, missing):
    mount(tmp_path, "7", encode(ConfigDocument(1)))
    (tmp_path / "..data" / missing).unlink()
    with pytest.raises(ConfigurationError, match="contains no configuration: No such file or directory"):
        read_document(tmp_path)


@pytest.mark.parametrize("kind", [OUTFEED, STORE])
def test_a_service_is_found_by_its_kind_and_full_name(kind):
    found = find_resource(ConfigDocument(1, (*MANIFESTS, store())), kind, f"{NAMESPACE}/main")
    assert (found.kind, found.metadata.name) == (kind.title, "main")


@pytest.mark.parametrize("name", ["", "main", "elsewhere/main"])
def test_unknown_service_name_error_lists_the_available_names(name):
    with pytest.raises(InputError, match="has no Outfeed") as caught:
        find_resource(ConfigDocument(1, MANIFESTS), OUTFEED, name)
    assert f"{NAMESPACE}/main" in caught.value.remedy


def test_outfeed_is_found_even_if_its_spill_is_missing():
    assert find_resource(ConfigDocument(1, (outfeed(),)), OUTFEED, f"{NAMESPACE}/main").metadata.name == "main"


def test_invalid_service_error_names_the_invalid_field():
    document = ConfigDocument(1, (spill(), outfeed(history={"remember": "soon"})))
    with pytest.raises(ConfigurationError, match=r"the Outfeed news/main is invalid: spec\.history\.remember"):
        find_resource(document, OUTFEED, f"{NAMESPACE}/main")


def test_service_host_name_is_built_from_name_kind_and_namespace():
    found = find_resource(ConfigDocument(1, MANIFESTS), OUTFEED, f"{NAMESPACE}/main")
    assert service_host(found) == f"main-outfeed.{NAMESPACE}.svc"


def host(directory, revision):
    return PodHost(EchoService(), HostSettings(), directory, ConfigDocument(revision))


async def test_applied_revision_is_persisted_to_detect_stale_configurations(tmp_path):
    assert last_applied_revision(tmp_path) == 0
    first = host(tmp_path, 6)
    assert not first.stale
    await first.configuration.apply(ConfigDocument(7))
    assert first.service.events == ["apply 7"]
    assert last_applied_revision(tmp_path) == 7
    assert not host(tmp_path, 7).stale
    assert host(tmp_path, 6).stale


async def test_revision_is_applied_even_if_it_cannot_be_persisted(tmp_path):
    found = host(tmp_path / "data", 6)
    (tmp_path / "data").touch()
    await found.configuration.apply(ConfigDocument(7))
    assert found.service.events == ["apply 7"]


@pytest.mark.parametrize(
    ("index", "problem"),
    [("", "index is empty"), ("../revision", "missing or damaged"), ("0" * 32, "missing or damaged")],
)
def test_index_without_its_pieces_is_a_configuration_error(tmp_path, index, problem):
    for name, text in {"revision": "7", "index": index, "0" * 32: "other content"}.items():
        (tmp_path / name).write_text(text)
    with pytest.raises(ConfigurationError, match=problem):
        read_document(tmp_path)


async def test_pod_admits_only_forebay_before_its_first_configuration(tmp_path):
    service = RouterService(("shop", "main"), tmp_path, RouterEnvironment())
    PodHost(service, HostSettings(), tmp_path, ConfigDocument(1))
    names = "kubectl.shop.client.forebay", "till.shop.client.forebay", "main-store.shop.svc"
    assert [bool(service.access().globs([name])) for name in names] == [True, False, False]
