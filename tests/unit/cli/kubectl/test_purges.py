import pytest

from forebay.cli.kubectl.objects import Object
from forebay.cli.kubectl.purges import users
from unit.cli.kubectl.api_objects import condition, metadata, outfeed, resource

DELETED_SERVICE = {"kind": "Outfeed", "name": "old", "uid": "uid-of-old"}


def job(*conditions, name="purge-uid-of-old-1234", spill="main", namespace="news"):
    labels = {"app.kubernetes.io/instance": spill}
    return Object(
        {"kind": "Job", "metadata": metadata(name, namespace, labels=labels), "status": {"conditions": conditions}}
    )


def states(*jobs, services=(DELETED_SERVICE,)):
    spill = resource("Spill", "main", condition("Ready"), services=list(services))
    return [(each.name, each.state, each.next_step) for each in users([spill, outfeed()], jobs)]


def test_spill_data_of_an_existing_service_is_listed_as_in_use():
    hub = {"kind": "Outfeed", "name": "hub", "uid": "uid-of-hub"}
    assert states(services=[hub]) == [("hub", "in use", "")]


def test_deleted_service_is_distinguished_by_uid_from_its_replacement():
    predecessor = {"kind": "Outfeed", "name": "hub", "uid": "an older one"}
    assert states(services=[predecessor]) == [("hub", "gone, no purge yet", "kubectl describe spill main -n news")]


@pytest.mark.parametrize(
    "other",
    [
        pytest.param(job(spill="other"), id="of another spill"),
        pytest.param(job(namespace="elsewhere"), id="of another namespace"),
        pytest.param(job(name="purge-uid-of-older-1234"), id="of another service"),
    ],
)
def test_purge_state_ignores_unrelated_jobs(other):
    assert states(other)[0][1] == "gone, no purge yet"


@pytest.mark.parametrize(
    ("conditions", "state", "step"),
    [
        pytest.param([], "gone, being purged", "kubectl logs job/purge-uid-of-old-1234 -n news", id="running"),
        pytest.param([condition("Complete")], "gone, purged", "", id="done"),
        pytest.param(
            [condition("Failed", message="too many tries")],
            "gone, purge failed: too many tries",
            "kubectl logs job/purge-uid-of-old-1234 -n news",
            id="failed",
        ),
    ],
)
def test_purge_state_follows_the_conditions_of_its_job(conditions, state, step):
    assert states(job(*conditions)) == [("old", state, step)]


@pytest.mark.parametrize(("spec", "day"), [({}, "08"), ({"detachedRetention": "1d"}, "02")])
def test_retained_keys_are_shown_with_their_deadline(spec, day):
    services = [DELETED_SERVICE | {"detachedAt": "2026-01-01T12:00:00Z"}]
    [user] = users([resource("Spill", "main", condition("Ready"), spec=spec, services=services)], [])
    assert user.state == f"gone, retained until 2026-01-{day}T12:00:00Z"
    assert user.next_step == "kubectl forebay purge-now uid-of-old -n news"
