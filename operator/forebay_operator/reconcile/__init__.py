"""Reconciling: what the resources want is compared with what there is, and brought about."""

from forebay_operator.reconcile.context import World, make_world
from forebay_operator.reconcile.reconciler import Reconciler

__all__ = ["Reconciler", "World", "make_world"]
