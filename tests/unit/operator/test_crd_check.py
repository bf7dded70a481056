import pytest
from structlog.testing import capture_logs

import forebay
from forebay.api.crd_release import release_sentence
from forebay.api.crds import definition
from forebay.api.v1alpha1 import Store
from forebay_operator.crd_check import CrdCheck


class FakeSchemas:
    """The two OpenAPI documents of an API server that has only the CRD of Stores."""

    def __init__(self, description):
        self.description = description
        self.downloads = 0

    def hash(self):
        return hash(self.description)

    async def call(self, method, path):
        if path == "/openapi/v3":
            return {"paths": {"apis/forebay.dev/v1alpha1": {"serverRelativeURL": f"?hash={self.hash()}"}}}
        self.downloads += 1
        return {"components": {"schemas": {"dev.forebay.v1alpha1.Store": {"description": self.description}}}}


@pytest.mark.parametrize(
    ("description", "outdated"),
    [
        ("A Store.", ["stores.forebay.dev"]),
        (release_sentence("0.9.5"), ["stores.forebay.dev"]),
        (definition(Store)["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["description"], []),
        (release_sentence("99.0.0"), []),
    ],
    ids=["unmarked", "older", "current", "newer"],
)
async def test_only_crds_of_an_earlier_release_are_reported(description, outdated):
    check = CrdCheck(FakeSchemas(description))
    with capture_logs() as logs:
        await check.check()
    assert check.outdated == outdated
    assert [each["crds"] for each in logs] == [outdated] * bool(outdated)


async def test_schemas_are_read_again_only_after_a_change():
    server = FakeSchemas("A Store.")
    check = CrdCheck(server)
    with capture_logs() as logs:
        for _ in range(5):
            await check.check()
    server.description = release_sentence(forebay.__version__)
    await check.check()
    assert (server.downloads, check.outdated, len(logs)) == (3, [], 1)


async def test_hash_that_lagged_behind_the_schemas_hides_no_change():
    server = FakeSchemas("A Store.")
    server.hash = lambda: "that of the current schemas"
    check = CrdCheck(server)
    await check.check()
    server.description = release_sentence(forebay.__version__)
    await check.check()
    assert check.outdated == []
