"""Imported by the fork server, to fill the caches that each forked Store would otherwise fill when it starts."""

from unittest.mock import MagicMock

from forebay.api.v1alpha1 import Store, StoreQueue
from forebay.store.backing.registry import BUILT_IN, opener
from forebay.store.management.api import management_api

Store.model_rebuild()
StoreQueue.model_rebuild()
opener(BUILT_IN)
# `re` keeps the compiled patterns of the routes.
management_api("unused", MagicMock(), MagicMock(), MagicMock())
