"""A Store keeps a user within the permissions that the operator derives from a grant."""

import pytest

from forebay.api.v1alpha1.store_grant import Grant
from forebay.client import Store
from forebay.common.errors import ForebayError, PermissionDeniedError
from forebay_operator.teams.confinement import confined
from integration.store_access.clients import secure
from support.kube.operator_harness import resource

pytestmark = pytest.mark.slow

NAME = "uid.red.user.forebay"


@pytest.fixture
async def store(server, authority, tmp_path):
    everything = [dict.fromkeys(("configure", "write", "read"), ".*")]
    user = resource("StoreUser", "app", "red", storeRef={"name": "main"}, permissions=everything)
    permissions = confined(user, Grant(namespace="red", names=("red.*",)))["spec"]["permissions"]
    secure(server, authority)
    server.spec["access"] = []
    server.queue("red.jobs")
    server.user("app", certificateName=NAME, permissions=permissions)
    await server.start()
    async with Store.connect(server.address, authority.write(tmp_path / "app", NAME)) as client:
        yield client


async def test_team_reaches_its_own_addresses_and_has_no_detour_to_others(store):
    await store.publish("red.jobs", b"own")
    assert len(await store.get("red.jobs")) == 1
    await store.declare_exchange("red.out", "fanout")
    for attempt in (
        lambda: store.get("orders"),
        lambda: store.bind("amq.topic", "red.jobs", "#"),
        lambda: store.bind("red.out", "orders"),
        lambda: store.bind("red.out", "amq.topic", to_exchange=True),
        lambda: store.declare_exchange("red.other", arguments={"alternate-exchange": "amq.topic"}),
        lambda: store.declare_queue("red.other", arguments={"x-dead-letter-exchange": "amq.topic"}),
        lambda: store.declare_queue("red.other", arguments={"x-dead-letter-exchange": ""}),
        lambda: store.publish("orders", b"foreign"),
    ):
        with pytest.raises(ForebayError, match=r"has no \w+ access"):
            await attempt()


async def test_certificate_of_a_removed_user_is_refused_without_access_rules(server, store):
    del server.users["app"]
    await server.applied()
    with pytest.raises(PermissionDeniedError, match="not a user of this service"):
        await store.get("orders")
