"""The reconcilers, which bring the cluster's state in line with the custom resources."""

from forebay_operator.reconcile.context import ReconcileContext, make_context
from forebay_operator.reconcile.reconciler import Reconciler

__all__ = ["ReconcileContext", "Reconciler", "make_context"]
