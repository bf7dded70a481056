"""Reconciling: what the resources want is compared with what there is, and brought about."""

from forebay_operator.reconcile.context import ReconcileContext, make_context
from forebay_operator.reconcile.reconciler import Reconciler

__all__ = ["ReconcileContext", "Reconciler", "make_context"]
