"""Imported by the fork server, to do once what each forked service or command would otherwise do when it starts.

It all counts as the memory of each fork, so add only what many of them need.
"""

from importlib import import_module
from unittest.mock import MagicMock

from forebay.api import v1alpha1
from forebay.api.kinds import CHILD_KINDS, SERVICE_KINDS
from forebay.store.backing.registry import BUILT_IN, opener
from forebay.store.management.api import management_api

for area in ("announcer", "conduit", "outfeed", "router", "store"):
    import_module(f"support.{area}.server")
for module in ("support.common.commands", "encodings.idna"):
    import_module(module)
for model in ("Spill", "StoreSpec", *SERVICE_KINDS, *CHILD_KINDS):
    getattr(v1alpha1, model).model_rebuild()
opener(BUILT_IN)
# `re` keeps the compiled patterns of the routes.
management_api("unused", MagicMock(), MagicMock(), MagicMock())
