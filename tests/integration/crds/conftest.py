import pytest

from integration.crds.admission import admission
from support.kube import fixtures

apiserver = fixtures.apiserver


@pytest.fixture(scope="module")
def server(apiserver):
    """Provide admission checks in a namespace of the module's own."""
    with admission(apiserver.admin, apiserver.namespace("admission")) as connection:
        yield connection
