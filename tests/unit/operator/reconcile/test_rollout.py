"""Rollouts and scale-downs of a mirrored Store, through complete reconciles."""

import pytest

from forebay_operator.conditions.common import find_condition
from forebay_operator.errors import PendingError
from forebay_operator.kube.kinds import POD, ROLE_BINDING, SECRET, STATEFUL_SET, STORE
from forebay_operator.permissions import PERMISSIONS
from forebay_operator.queue import Depth
from forebay_operator.resources import digest
from support.kube.operator_harness import NAMESPACE, SHOP, OperatorHarness, store

NAME = "shop-store"
LARGER = {"limit": "2GiB"}


class MirroredHarness(OperatorHarness):
    """With a StatefulSet controller that creates missing pods and replaces none."""

    def run_pods(self) -> None:
        found = self.kube.objects.get((STATEFUL_SET.kind, NAMESPACE, NAME))
        if found is None:
            return
        template = found["spec"]["template"]
        status = {"observedGeneration": found["metadata"]["generation"], "updateRevision": digest(template)}
        self.kube.put({**found, "status": status})
        labels = {**template["metadata"]["labels"], "controller-revision-hash": digest(template)}
        for name in (f"{NAME}-{ordinal}" for ordinal in range(found["spec"]["replicas"])):
            if (POD.kind, NAMESPACE, name) not in self.kube.objects:
                metadata = {**template["metadata"], "name": name, "namespace": NAMESPACE, "labels": labels}
                metadata["ownerReferences"] = [{"uid": found["metadata"]["uid"], "controller": True}]
                running = {"podIP": "192.0.2.1", "conditions": [{"type": "Ready", "status": "True"}]}
                self.apply({**template, "apiVersion": "v1", "kind": "Pod", "metadata": metadata, "status": running})

    def deliver_event(self, body, deleted: bool = False) -> None:
        if deleted and body["kind"] == POD.kind:
            name = body["metadata"]["name"]
            self.pods.services.pop(name)
            for service in self.pods.services.values():
                service.members = tuple(member for member in service.members if member != name)
        super().deliver_event(body, deleted)

    async def in_sync(self, *ordinals: int) -> None:
        """Set the in-sync pods, primary first. The operator notices only by polling."""
        members = tuple(f"{NAME}-{ordinal}" for ordinal in ordinals)
        self.pods.service(members[0]).members = members
        self.queue.put(SHOP, Depth.OBSERVE)
        await self.settle()

    def deleted(self) -> list[int]:
        return [int(write.split()[1][-1]) for write in self.kube.writes if write.startswith("delete Pod/")]

    def progress(self):
        return find_condition(self.kube.get(STORE, "shop")["status"]["conditions"], "Progressing")

    def sizes(self) -> tuple[int, int]:
        """The StatefulSet's replicas, and the mirrors in the configuration of pod 0."""
        [manifest] = self.service("shop", "store").document.manifests
        return self.kube.get(STATEFUL_SET, NAME)["spec"]["replicas"], manifest["spec"]["mirrors"]


@pytest.fixture
def env():
    return MirroredHarness()


@pytest.fixture
async def mirrored(env):
    """Pod 1 is primary."""
    env.apply(store(mirrors=2))
    await env.settle()
    await env.in_sync(1, 0, 2)
    return env


@pytest.mark.slow
async def test_a_rollout_advances_as_mirrors_catch_up(mirrored):
    mirrored.apply(store(mirrors=2, memory=LARGER))
    await mirrored.settle()
    assert mirrored.deleted() == [2]
    assert mirrored.progress()[:2] == ("True", "Rolling")
    assert mirrored.progress().message.startswith(f"waiting for {NAME}-2 to be in sync")
    assert mirrored.ready(STORE, "shop") == ("True", "Applied")
    await mirrored.in_sync(1, 0, 2)
    assert mirrored.deleted() == [2, 0]
    await mirrored.in_sync(1, 2, 0)
    await mirrored.in_sync(2, 0, 1)
    assert mirrored.deleted() == [2, 0, 1]
    assert mirrored.progress()[:2] == ("False", "UpToDate")
    assert set(mirrored.kube.requests) <= {
        (verb, permission.resource) for permission in PERMISSIONS for verb in permission.verbs
    }


async def test_a_reverted_change_deletes_no_pod_that_is_current_again(mirrored):
    before = mirrored.kube.get(STATEFUL_SET, NAME)["spec"]["template"]["spec"]
    mirrored.apply(store(mirrors=2, memory=LARGER))
    await mirrored.reconciler.reconcile(SHOP, Depth.RECONCILE)
    mirrored.run_pods()
    mirrored.apply(store(mirrors=2, memory={"limit": before["containers"][0]["resources"]["limits"]["memory"] + "B"}))
    await mirrored.settle()
    assert mirrored.deleted() == []


@pytest.mark.slow
async def test_adding_the_first_mirror_replaces_the_unmirrored_pod(env):
    env.apply(store())
    await env.settle()
    assert env.kube.get(STATEFUL_SET, NAME)["spec"]["updateStrategy"] == {"type": "RollingUpdate"}
    partition = {"updateStrategy": {"rollingUpdate": {"partition": 0}}}
    await env.kube.patch(STATEFUL_SET, NAMESPACE, NAME, {"spec": partition})
    env.apply(store(mirrors=1))
    await env.settle()
    assert env.kube.get(STATEFUL_SET, NAME)["spec"]["updateStrategy"] == {"type": "OnDelete"}
    assert env.deleted() == [0]


async def test_statefulset_of_another_owner_keeps_its_update_strategy(env):
    spec = {"replicas": 1, "updateStrategy": {"type": "RollingUpdate", "rollingUpdate": {"partition": 0}}}
    metadata = {"name": NAME, "namespace": NAMESPACE}
    env.apply({"apiVersion": "apps/v1", "kind": STATEFUL_SET.kind, "metadata": metadata, "spec": spec})
    env.apply(store(mirrors=1))
    await env.reconciler.reconcile(SHOP, Depth.RECONCILE)
    assert env.ready(STORE, "shop") == ("False", "NameTaken")
    assert env.kube.get(STATEFUL_SET, NAME)["spec"]["updateStrategy"]["type"] == "RollingUpdate"


async def test_mirrors_are_removed_once_the_pods_that_stay_are_in_sync(mirrored):
    await mirrored.in_sync(1, 2)
    mirrored.apply(store(mirrors=1))
    await mirrored.settle()
    mirrored.restart()
    await mirrored.settle()
    assert mirrored.sizes() == (3, 2)
    assert mirrored.progress() == ("True", "ScalingDown", f"waiting for {NAME}-0 to be in sync before removing mirrors")
    await mirrored.in_sync(1, 2, 0)
    assert mirrored.sizes() == (2, 1)


@pytest.mark.quick("Secret")
@pytest.mark.parametrize(
    "lost",
    [[STATEFUL_SET], [SECRET], [STATEFUL_SET, SECRET], [STATEFUL_SET, POD]],
    ids=lambda kinds: "+".join(kind.kind for kind in kinds),
)
async def test_waiting_scale_down_survives_the_loss_of_the_objects_that_record_the_count(mirrored, lost):
    await mirrored.in_sync(1, 2)
    mirrored.apply(store(mirrors=1))
    await mirrored.settle()
    names = {STATEFUL_SET: [NAME], SECRET: [f"{NAME}-config"], POD: [f"{NAME}-{ordinal}" for ordinal in range(3)]}
    for kind in lost:
        for name in names[kind]:
            mirrored.kube.remove(kind.kind, NAMESPACE, name)
    mirrored.restart()
    await mirrored.settle()
    assert mirrored.sizes() == (3, 2)
    await mirrored.in_sync(1, 2, 0)
    assert mirrored.sizes() == (2, 1)


@pytest.mark.slow
async def test_stop_and_resume_do_not_end_the_wait_of_a_scale_down(mirrored):
    await mirrored.in_sync(1, 2)
    mirrored.apply(store(mirrors=1))
    await mirrored.settle()
    statefulset = mirrored.kube.get(STATEFUL_SET, NAME)
    mirrored.kube.put({**statefulset, "spec": {**statefulset["spec"], "replicas": 0}})
    for ordinal in range(3):
        mirrored.kube.remove(POD.kind, NAMESPACE, f"{NAME}-{ordinal}")
    mirrored.restart()
    await mirrored.settle()
    assert mirrored.sizes() == (3, 2)


async def test_resize_does_not_end_the_wait_of_a_scale_down(mirrored):
    await mirrored.in_sync(1, 2)
    mirrored.kube.slow.add(STATEFUL_SET.kind)
    mirrored.apply(store(mirrors=1, storage={"size": "100GiB"}))
    with pytest.raises(PendingError):
        await mirrored.settle()
    mirrored.kube.remove(STATEFUL_SET.kind, NAMESPACE, NAME)
    await mirrored.settle()
    assert mirrored.sizes() == (3, 2)


async def test_mirrors_that_never_caught_up_can_be_removed(mirrored):
    await mirrored.in_sync(1, 0)
    mirrored.apply(store(mirrors=1))
    await mirrored.settle()
    assert mirrored.sizes() == (2, 1)


async def test_store_that_serves_during_a_rollout_never_looks_finished(mirrored):
    assert mirrored.condition(STORE, "shop", "Reconciling") == ("", "")
    mirrored.apply(store(mirrors=2, image="forebay:next"))
    await mirrored.reconciler.reconcile(SHOP, Depth.RECONCILE)
    assert mirrored.ready(STORE, "shop") == ("True", "Applied")
    assert mirrored.condition(STORE, "shop", "Reconciling") == ("True", "Rolling")


@pytest.mark.slow
async def test_store_created_over_orphaned_pods_replaces_them_one_at_a_time(mirrored):
    for body in mirrored.kube.objects.values():
        if body["kind"] != POD.kind:
            body["metadata"].pop("ownerReferences", None)
    mirrored.kube.remove(*SHOP)
    mirrored.apply(store(mirrors=2))
    await mirrored.settle()
    assert (mirrored.ready(STORE, "shop"), mirrored.deleted()) == (("True", "Applied"), [2])


async def test_replaced_account_may_hold_the_lease_until_its_last_pod_is_gone():
    env = MirroredHarness()

    def bound():
        return {each["name"] for each in env.kube.get(ROLE_BINDING, NAME)["subjects"]} - {NAME}

    env.apply(store(mirrors=1, pod={"serviceAccountName": "old"}))
    await env.settle()
    await env.in_sync(0, 1)
    env.apply(store(mirrors=1, pod={"serviceAccountName": "new"}))
    await env.settle()
    assert (env.deleted(), bound()) == ([1], {"old", "new"})
    await env.in_sync(0, 1)
    assert (env.deleted(), bound()) == ([1, 0], {"new"})
