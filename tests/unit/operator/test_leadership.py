import pytest

from forebay.common.errors import LeaseError
from forebay_operator.errors import ConflictError, NotFoundError, UnavailableError
from forebay_operator.leadership import LeaseApi

PATH = "/apis/coordination.k8s.io/v1/namespaces/system/leases"


class StubClient:
    """A client with a fixed response."""

    def __init__(self, answer):
        self.answer = answer

    async def call(self, method, path, body=None):
        if isinstance(self.answer, Exception):
            raise self.answer
        return self.answer


@pytest.mark.parametrize(("method", "status"), [("GET", 200), ("PUT", 200), ("POST", 201)])
async def test_lease_api_returns_the_status_and_body_on_success(method, status):
    answer = await LeaseApi(StubClient({"spec": {}})).request(method, PATH)
    assert answer == (status, {"spec": {}})


@pytest.mark.parametrize("error", [NotFoundError("get", 404, "no"), ConflictError("put", 409, "no")], ids=str)
async def test_lease_api_returns_not_found_and_conflict_as_status_codes(error):
    assert (await LeaseApi(StubClient(error)).request("GET", PATH)).status == error.status


async def test_lease_api_raises_when_the_api_server_is_unreachable():
    with pytest.raises(LeaseError):
        await LeaseApi(StubClient(UnavailableError("get", 0, "timeout"))).request("GET", PATH)
