"""Keeps Argo CD from deleting the PersistentVolumeClaims that remain after a StatefulSet is deleted.

Kubernetes copies the label `app.kubernetes.io/instance`, which has the service's name, to each claim. Argo CD can use
that label to track its objects. An Argo CD application with the same name then considers the claim its own, and may
delete it.

To prevent that, the operator adds an annotation to each claim. It cannot add it to the StatefulSet's claim template,
which is immutable.
"""

from collections.abc import Mapping, Sequence

from forebay.api.annotations import ARGO_CD_OPTIONS
from forebay_operator.body import Body, name_of
from forebay_operator.conditions import ResourceIssue
from forebay_operator.errors import KubeError, NotFoundError, UnavailableError
from forebay_operator.kube import KubeClient
from forebay_operator.kube.kinds import VOLUME_CLAIM


async def protect_claims(kube: KubeClient, claims: Sequence[Body]) -> list[ResourceIssue]:
    """Add any missing `ARGO_CD_OPTIONS` to the annotations of volume claims, and return a warning if that fails."""
    warnings = []
    for volume in claims:
        metadata = volume["metadata"]
        if not (changed := changed_annotations(metadata.get("annotations", {}))):
            continue
        try:
            patch = {"metadata": {"annotations": changed}}
            await kube.patch(VOLUME_CLAIM, metadata["namespace"], name_of(volume), patch)
        except NotFoundError:
            continue
        except KubeError as error:
            problem = f"Argo CD could delete claim {name_of(volume)} once its resource is gone"
            remedy = "let the operator patch the claim's annotations"
            warnings.append(ResourceIssue("VolumeNotProtected", f"{problem}: {remedy} ({error})"))
            if isinstance(error, UnavailableError):  # Each further patch could take minutes to fail.
                break
    return warnings[:1]


def changed_annotations(annotations: Mapping[str, str]) -> dict[str, str]:
    """Return the annotations that need updating, with the missing `ARGO_CD_OPTIONS` appended to the user's options."""
    changed = {}
    for name, options in ARGO_CD_OPTIONS.items():
        present = [option.strip() for option in annotations.get(name, "").split(",") if option.strip()]
        if missing := [option for option in options.split(",") if option not in present]:
            changed[name] = ",".join(present + missing)
    return changed
