"""Builds a set of policies that match every queue."""

from forebay.api.v1alpha1 import StorePolicy
from forebay.store.policies.matching import Policy
from forebay.store.policies.policy_set import PolicySet


def policies(*specs):
    common = {"storeRef": {"name": "main"}, "pattern": ".*", "applyTo": "Queues"}
    documents = (
        {
            "apiVersion": "forebay.dev/v1alpha1",
            "kind": "StorePolicy",
            "metadata": {"name": f"p{at}"},
            "spec": common | spec,
        }
        for at, spec in enumerate(specs)
    )
    return PolicySet(Policy.of(StorePolicy.model_validate(each)) for each in documents)
