from forebay_operator.resources import purge_job
from support.kube.operator_objects import UID, container, external_spill, managed_spill, settings


def job(spill, uid=UID, kind="Outfeed"):
    return purge_job(spill, kind, uid, settings())


def test_purge_job_command_names_the_service_kind_and_uid():
    built = job(external_spill())
    assert container([built], "Job")["command"] == [
        *("forebay", "spill", "purge", "outfeed", UID, "--yes"),
        *("--url", "redis://redis.example:6379/0"),
    ]


def mounted(spill):
    built = job(spill)
    assert container([built], "Job")["command"][6:] == ["--url-file", "/etc/forebay/spill/url"]
    (volume,) = [each for each in built["spec"]["template"]["spec"]["volumes"] if "secret" in each]
    return volume["secret"]["secretName"], volume["secret"]["items"]


def test_purge_job_mounts_the_url_from_the_managed_valkey_secret():
    assert mounted(managed_spill()) == ("main-valkey", [{"key": "url", "path": "url"}])


def test_purge_job_mounts_the_url_from_the_secret_that_the_spill_references():
    spill = external_spill(urlFrom={"secretRef": {"name": "redis", "key": "address"}})
    assert mounted(spill) == ("redis", [{"key": "address", "path": "url"}])


def test_purge_job_name_is_unique_per_spill_and_service():
    jobs = [job(external_spill("a")), job(external_spill("b")), job(external_spill("a"), uid="other")]
    assert len({built["metadata"]["name"] for built in jobs}) == 3


def test_purge_job_has_a_retry_limit_a_deadline_and_a_ttl():
    spec = job(external_spill())["spec"]
    assert spec["backoffLimit"] == 4
    assert spec["activeDeadlineSeconds"] == 900
    assert spec["ttlSecondsAfterFinished"] == 600


def test_purge_job_does_not_count_pod_disruption_as_a_failure():
    spec = job(external_spill())["spec"]
    assert spec["template"]["spec"]["restartPolicy"] == "Never"
    assert spec["podFailurePolicy"]["rules"] == [
        {"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget", "status": "True"}]}
    ]
