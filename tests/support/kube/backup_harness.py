"""The operator's in-memory harness with a ScheduledBackup."""

import json

from forebay.api.v1alpha1.scheduledbackup import ScheduledBackupStatus
from forebay_operator.kube.kinds import JOB, SCHEDULED_BACKUP
from forebay_operator.queue import Depth, Key
from support.kube.compaction_objects import pod, terminated_status
from support.kube.operator_harness import NAMESPACE, OperatorHarness, resource

KEY = Key("ScheduledBackup", NAMESPACE, "nightly")
STORAGE = {"location": "s3://backups/shop", "objectStorage": {"secretRef": {"name": "bucket"}}}
BACKUP = "20261127T000000Z-3f2a9c1e77b0"


class BackupHarness(OperatorHarness):
    """Starts at midnight, with a schedule for 03:00."""

    async def schedule(self, **spec):
        spec = {"targetRef": {"kind": "Store", "name": "shop"}, "schedule": "0 3 * * *", **STORAGE, **spec}
        self.apply(resource(KEY.kind, KEY.name, **spec))
        await self.settle()

    async def wait(self, hours):
        self.clock.advance(hours * 3600)
        self.queue.put(KEY, Depth.OBSERVE)
        await self.settle()

    async def finish(self, error=""):
        job = self.kube.get(JOB, self.status["lastRun"]["name"])
        report = error or json.dumps({"figures": {"backup": BACKUP, "bytes": 9, "location": STORAGE["location"]}})
        ended = pod(job["metadata"]["name"], **terminated_status(report, int(bool(error))))
        ended["metadata"]["labels"] = job["spec"]["template"]["metadata"]["labels"]
        conditions = [{"type": "Failed" if error else "Complete", "status": "True"}]
        self.apply(ended, job | {"status": {"conditions": conditions}})
        await self.settle()

    @property
    def jobs(self):
        return [body for (kind, _, _), body in self.kube.objects.items() if kind == JOB.kind]

    @property
    def status(self):
        status = self.kube.get(SCHEDULED_BACKUP, KEY.name)["status"]
        ScheduledBackupStatus.model_validate(status)
        return status

    @property
    def state(self):
        """Ready's reason, and whether the alert's metric is set."""
        return self.ready(SCHEDULED_BACKUP, KEY.name)[1], self.reconciler.backups.health()[KEY].overdue
