"""All pods of the chart fit the restricted Pod Security Standard."""

import pytest
import yaml

from integration.chart.samples import each_sample, rendered
from support.kube.helm_chart import only, render

pytestmark = pytest.mark.slow


def pod_specs(bodies):
    for body in bodies:
        if body["kind"] == "Pod":
            yield body["spec"]
        elif body["kind"] == "Deployment":
            yield body["spec"]["template"]["spec"]


@each_sample
def test_pods_run_as_non_root_with_the_default_seccomp_profile(sample):
    for spec in pod_specs(rendered(sample)):
        security = spec["securityContext"]
        assert security["runAsNonRoot"] is True
        assert security["runAsUser"] == 10001
        assert security["seccompProfile"] == {"type": "RuntimeDefault"}


@pytest.mark.parametrize("identity", [{}, {"runAsUser": 1000680000, "supplementalGroups": [0]}])
def test_pod_user_id_can_be_overridden_or_left_to_the_platform(identity):
    bodies = render({"podSecurityContext": identity})
    for spec in pod_specs(bodies):
        assert (
            spec["securityContext"] == {"runAsNonRoot": True, "seccompProfile": {"type": "RuntimeDefault"}} | identity
        )
    assert yaml.safe_load(only(bodies, "ConfigMap")["data"]["settings.yaml"])["podSecurityContext"] == identity


@each_sample
def test_containers_are_unprivileged_with_a_read_only_root_filesystem(sample):
    for spec in pod_specs(rendered(sample)):
        for container in spec["containers"]:
            assert container["securityContext"] == {
                "allowPrivilegeEscalation": False,
                "readOnlyRootFilesystem": True,
                "capabilities": {"drop": ["ALL"]},
            }


@pytest.mark.parametrize("field", ["hostNetwork", "hostPID", "hostIPC", "initContainers"])
def test_pods_use_no_host_namespaces_or_init_containers(field):
    assert all(field not in spec for spec in pod_specs(rendered("everything")))


def test_only_writable_operator_mount_is_a_size_limited_tmp():
    (spec,) = (each for each in pod_specs(rendered("defaults")) if "volumes" in each)
    writable = [mount for mount in spec["containers"][0]["volumeMounts"] if not mount.get("readOnly")]
    assert [mount["mountPath"] for mount in writable] == ["/tmp"]
    (volume,) = (each for each in spec["volumes"] if each["name"] == writable[0]["name"])
    assert volume["emptyDir"]["sizeLimit"]
