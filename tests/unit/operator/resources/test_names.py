import pytest

from forebay_operator.resources import ServiceNames, SpillNames, claim
from forebay_operator.valkey_secret import Transport
from support.kube.operator_objects import announcer, conduitnode, managed_spill, outfeed, router

LONGEST_NAME = "n" * 40
UID = "7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11"


def test_a_service_is_named_after_its_resource_and_kind():
    names = ServiceNames.of(outfeed("hub"))
    assert (names.main, names.pods, names.config, names.tls) == (
        "hub-outfeed",
        "hub-outfeed-pods",
        "hub-outfeed-config",
        "hub-outfeed-tls",
    )
    assert names.client("inn") == "hub-outfeed-client-inn"


def test_announcer_client_service_name_has_the_announce_suffix():
    assert ServiceNames.of(announcer("swarm")).announce == "swarm-announce"
    assert len(ServiceNames("Announcer", "news", LONGEST_NAME).announce) <= 63


def test_a_valkey_is_named_after_its_spill():
    names = SpillNames.of(managed_spill("main"))
    assert names.valkey == "main-valkey"
    assert names.url(Transport.PLAIN) == "redis://:@main-valkey.news.svc:6379/0"


def test_claim_name_follows_the_statefulset_convention():
    assert claim("hub-outfeed", 0) == "data-hub-outfeed-0"


def test_conduit_service_name_includes_the_pod_ordinal():
    assert ServiceNames.of(conduitnode("press")).conduit(1) == "press-conduit-1"
    assert len(ServiceNames("ConduitNode", "news", LONGEST_NAME).conduit(15)) <= 63


def test_router_link_service_name_has_the_links_suffix():
    assert ServiceNames.of(router("chat")).links == "chat-links"
    assert len(ServiceNames("Router", "news", LONGEST_NAME).links) <= 63


@pytest.mark.parametrize("kind", ["Outfeed", "Announcer", "ConduitNode"])
def test_a_stateful_set_leaves_room_for_what_kubernetes_appends_to_its_name(kind):
    """Kubernetes appends eleven characters to form a label, and uses the pod name as a host name."""
    assert len(ServiceNames(kind, "news", LONGEST_NAME).main) + 11 <= 63


def test_headless_service_valkey_and_purge_job_names_fit_into_labels():
    assert len(ServiceNames("ConduitNode", "news", LONGEST_NAME).pods) <= 63
    assert len(SpillNames("Spill", "news", LONGEST_NAME).valkey) + 11 <= 63
    assert len(SpillNames("Spill", "news", LONGEST_NAME).purge(UID)) <= 63
