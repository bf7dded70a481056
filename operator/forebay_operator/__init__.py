"""The Kubernetes operator, which turns Forebay's custom resources into running services.

Read `application` first, then `reconcile.reconciler` and `reconcile.service`. Terms:

- Body: a Kubernetes object as a plain dictionary.
- Service: a resource that runs server pods: Outfeed, Store, Announcer, Router, ConduitNode or Shovel.
- Child: a resource that belongs to a service and is part of its configuration, such as a StoreQueue.
- View: the status that one pod reported; see `pods.PodView`.
- Issue: a reason and a message that appear in a resource's conditions.
- Team: a namespace that uses a Store of another namespace. Its resources are the Store's foreign children.
- Grant: an entry of a Store's `spec.grants`, which says what one team may use.
- Run: one execution of a Compaction or a ScheduledBackup.
"""

from forebay.runtime.mixed_installation import report_mixed_installation

report_mixed_installation()
