"""The grants with which a Store admits the queues, exchanges and users of other namespaces."""

from collections.abc import Iterable
from typing import Annotated

from pydantic import Field

from forebay.api.model import Items, Model
from forebay.api.v1alpha1.metadata import NamespaceName
from forebay.api.v1alpha1.storeexchange import RESERVED_PREFIX, VirtualHostName
from forebay.api.values import Integer, UnreservedText
from forebay.common.qualified_names import DEFAULT_HOST

ALL = "*"
MAX_GRANTS = 200
MAX_PATTERNS = 8
# A prefix ends with a separator, so that only `*` covers the built-in exchanges.
NamePattern = Annotated[
    str,
    UnreservedText(
        r"^([-._A-Za-z0-9]+|([-._A-Za-z0-9]*[-._])?\*)$",
        "a name, a prefix that ends in '.*', '-*' or '_*', or '*'; not starting with 'amq.'",
        48,
        prefix=RESERVED_PREFIX,
    ),
]
NamePatterns = Annotated[Items[NamePattern], Field(max_length=MAX_PATTERNS)]


class Grant(Model):
    """Permission for another Kubernetes namespace to use certain queues and exchanges of a Store."""

    namespace: NamespaceName
    """Namespace whose StoreQueues, StoreExchanges, StorePolicies and StoreUsers are admitted."""
    virtual_host: VirtualHostName = DEFAULT_HOST
    """Virtual host to which the granted namespace's queues, exchanges and users are confined."""
    names: NamePatterns = ()
    """Names of the queues, exchanges and routing keys that the granted namespace may create and use.

    A name can be a pattern, e.g. `shop.*`.
    """
    read: NamePatterns = ()
    """Queues, exchanges and routing keys that the granted namespace may read, in addition to those in `names`.

    Reading means consuming, purging and binding.
    """
    write: NamePatterns = ()
    """Exchanges and routing keys beyond those in `names` that the granted namespace may publish to."""
    max_resources: Annotated[int, Integer(1, 5000, "resources")] = 100
    """Maximum number of resources that the namespace may create in this Store.

    The total size of their specs is limited to this number times 2 KiB.
    """


def covers(patterns: Iterable[str], name: str) -> bool:
    """Return whether one of the patterns matches `name`. A pattern that ends in `*` matches by prefix.

    If `name` is itself a pattern, every name that it stands for must match.
    """
    return any(name.startswith(pattern[:-1]) if pattern.endswith(ALL) else name == pattern for pattern in patterns)
