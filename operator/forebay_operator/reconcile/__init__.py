"""The reconcilers, which bring the cluster's state in line with the custom resources.

Read `reconciler` first, which dispatches by kind, and then `service`. Terms:

- Depth: how thorough a reconcile is; see `forebay_operator.queue.Depth`.
- Verification: the periodic reconcile at `Depth.VERIFY`, which also rereads the objects that are not watched.
- Blocked service: one whose reconcile failed with an error that a user must fix.
- Held change: a change that is kept out of a configuration for now. The access that it removes still ends.
- Exported client: a client whose Secret is copied to another namespace, by `spec.clientNamespaces`.
"""

from forebay_operator.reconcile.context import ReconcileContext, make_context
from forebay_operator.reconcile.reconciler import Reconciler

__all__ = ["ReconcileContext", "Reconciler", "make_context"]
