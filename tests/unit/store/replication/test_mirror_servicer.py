"""Authorization of calls to a mirror."""

from unittest.mock import Mock

import pytest

from forebay.common.errors import PermissionDeniedError
from forebay.store.replication.mirror.servicer import MirrorServicer


@pytest.mark.parametrize("method", ["Replicate", "GetReplica"])
@pytest.mark.parametrize("names", [(), (b"kubectl.news.client.forebay", b"main-store")])
async def test_only_the_pods_of_the_store_may_replicate_or_fence(method, names):
    servicer, context = MirrorServicer(Mock(certified="main-store.news.svc"), Mock(), Mock(), bytes), Mock()
    context.auth_context.return_value = {"x509_subject_alternative_name": names}
    with pytest.raises(PermissionDeniedError, match="only the pods of the Store itself"):
        await getattr(servicer, method)(Mock(), context)
