import pytest

from forebay_operator.resources import valkey_objects
from support.kube.operator_objects import (
    container,
    external_spill,
    find_one,
    managed_spill,
    objects_of_valkey,
    pod_spec,
    resource,
    settings,
)

FOREBAY_LABELS = {"app.kubernetes.io/part-of": "forebay", "app.kubernetes.io/managed-by": "forebay-operator"}


def options(objects):
    command = container(objects)["command"]
    return dict(zip(command[7::2], command[8::2], strict=True))


def test_managed_spill_builds_a_service_a_network_policy_and_a_statefulset():
    assert [(each["kind"], each["metadata"]["name"]) for each in objects_of_valkey()] == [
        ("Service", "main-valkey"),
        ("NetworkPolicy", "main-valkey"),
        ("StatefulSet", "main-valkey"),
    ]


def test_building_valkey_objects_for_an_external_spill_raises():
    with pytest.raises(ValueError, match="main is not managed"):
        valkey_objects(external_spill(), "", settings())


def test_valkey_reads_its_password_from_a_mounted_config_file():
    objects = objects_of_valkey()
    assert container(objects)["command"][5:7] == ["valkey-server", "/etc/forebay/valkey/valkey.conf"]
    volume = next(each for each in pod_spec(objects)["volumes"] if each["name"] == "config")
    assert volume["secret"]["secretName"] == "main-valkey"
    assert volume["secret"]["items"] == [{"key": "valkey.conf", "path": "valkey.conf"}]


def test_valkey_uses_the_noeviction_policy():
    assert options(objects_of_valkey())["--maxmemory-policy"] == "noeviction"


@pytest.mark.parametrize("durability", ["everysec", "always"])
def test_valkey_persists_to_an_aof_with_the_spills_fsync_policy(durability):
    given = options(objects_of_valkey(managed_spill(durability=durability)))
    assert given["--dir"] == "/data"
    assert given["--appendonly"] == "yes"
    assert given["--appendfsync"] == durability
    assert given["--save"] == ""


def test_valkey_maxmemory_comes_from_the_spill_spec():
    assert options(objects_of_valkey(managed_spill(memory="256MiB")))["--maxmemory"] == str(256 * 1024**2)


def test_valkey_pod_memory_includes_headroom_above_maxmemory():
    wanted = {"requests": {"cpu": "100m", "memory": "1Mi"}}
    objects = objects_of_valkey(managed_spill(memory="512MiB"), settings(valkey={"resources": wanted}))
    assert container(objects)["resources"] == {
        "requests": {"cpu": "100m", "memory": "704Mi"},
        "limits": {"memory": "1088Mi"},
    }


def test_valkey_volume_size_comes_from_the_spill_spec():
    (claim,) = find_one(objects_of_valkey(managed_spill(storage="9GB")), "StatefulSet")["spec"]["volumeClaimTemplates"]
    assert claim["spec"]["resources"] == {"requests": {"storage": "9G"}}


def test_valkey_image_can_be_overridden():
    objects = objects_of_valkey(managed_spill(image="valkey.example/valkey:9"))
    assert container(objects)["image"] == "valkey.example/valkey:9"


def test_valkey_defaults_to_the_forebay_service_image():
    assert container(objects_of_valkey())["image"] == "forebay.example/service:1.0"


def test_valkey_pod_template_is_annotated_with_the_password_digest():
    template = find_one(objects_of_valkey(digest="89ab"), "StatefulSet")["spec"]["template"]
    assert template["metadata"]["annotations"] == {"forebay.dev/password": "89ab"}


@pytest.mark.parametrize("probe", ["startupProbe", "livenessProbe", "readinessProbe"])
def test_valkey_probes_use_a_tcp_socket(probe):
    assert container(objects_of_valkey())[probe]["tcpSocket"] == {"port": "valkey"}


def test_valkey_network_policy_admits_only_forebay_pods_in_the_namespace():
    spec = find_one(objects_of_valkey(), "NetworkPolicy")["spec"]
    assert spec["ingress"] == [
        {"ports": [{"port": 6379, "protocol": "TCP"}], "from": [{"podSelector": {"matchLabels": FOREBAY_LABELS}}]}
    ]


@pytest.mark.parametrize(("spec", "expected"), [({}, "always"), ({"persistence": "optional"}, "everysec")])
def test_server_syncs_every_write_by_default(spec, expected):
    assert options(objects_of_valkey(resource("Spill", "main", managed={}, **spec)))["--appendfsync"] == expected


@pytest.mark.parametrize(
    ("managed", "size"), [({}, "8Gi"), ({"memory": "4GiB"}, "12Gi"), ({"memory": "4GiB", "storage": "5GiB"}, "5Gi")]
)
def test_volume_grows_with_the_memory_unless_its_size_is_stated(managed, size):
    (claim,) = objects_of_valkey(managed_spill(**managed))[-1]["spec"]["volumeClaimTemplates"]
    assert claim["spec"]["resources"]["requests"]["storage"] == size
