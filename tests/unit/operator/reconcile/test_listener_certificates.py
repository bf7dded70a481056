"""What a Store's pods get of a listener's Secret, with a fake API server and fake pods."""

import pytest

from support.kube.operator_harness import secret, store
from unit.operator.reconcile.test_listed_clients import applied


@pytest.mark.parametrize("listener", ["amqps", pytest.param("management", marks=pytest.mark.slow)])
async def test_untrusted_ca_is_kept_from_pods_that_may_not_know_the_field(harness, listener):
    async def keys(**options):
        await applied(harness, store(listeners={listener: {"tls": {"secretRef": {"name": "own"}, **options}}}))
        return set(harness.service("shop", "store").document.secrets["news/own"])

    harness.apply(secret("own", **dict.fromkeys(("tls.crt", "tls.key", "ca.crt"))))
    assert await keys() == {"tls.crt", "tls.key", "ca.crt"}
    assert await keys(trustClients=False) == {"tls.crt", "tls.key"}
