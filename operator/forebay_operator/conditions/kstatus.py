"""The conditions Reconciling and Stalled, from which Flux, Helm and other users of kstatus learn whether to wait."""

from datetime import datetime

from forebay_operator.body import Body
from forebay_operator.conditions.common import TRUE, ConditionState, conditions_of, find_condition, set_condition

RECONCILING, STALLED = "Reconciling", "Stalled"
LASTING = frozenset(
    {
        "AuthorityDamaged",
        "BackupOverdue",
        "CertificateUnusable",
        "ClusterRefused",
        "ConfigurationTooLarge",
        "DeadlineExceeded",
        "Invalid",
        "NameTaken",
        "NamespaceNotAllowed",
        "PodRefused",
        "Refused",
        "RunFailed",
    }
)
"""The failure reasons for which a resource gets the Stalled condition.

Tools that follow the kstatus convention, such as Flux, stop waiting when they see Stalled. A reference to a missing
object is not listed, because the same `kubectl apply` may still create that object.
"""


def with_kstatus(resource: Body, status: Body, now: datetime) -> Body:
    """Return a resource's new status with the conditions that Flux and Helm use to decide whether to wait.

    It adds Reconciling while the resource may still become ready, or Stalled after a lasting failure. It adds neither
    if there is nothing left to wait for.
    """
    conditions = [entry for entry in status["conditions"] if entry["type"] not in (RECONCILING, STALLED)]
    if cause := _unfinished(status):
        kind = STALLED if cause.reason in LASTING else RECONCILING
        before = [entry for entry in conditions_of(resource) if entry["type"] == kind]
        conditions += set_condition(before, kind, cause._replace(status=TRUE), status.get("observedGeneration", 0), now)
    return status | {"conditions": conditions}


def _unfinished(status: Body) -> ConditionState | None:
    ready, progressing = (find_condition(status["conditions"], kind) for kind in ("Ready", "Progressing"))
    if ready and ready.status != TRUE and ready.reason != "Unused":
        return ready
    # Only services have a revision. For other kinds, Progressing describes a run.
    return progressing if progressing and "revision" in status and progressing.reason != "UpToDate" else None
