import re

import pytest

from forebay.common.network.proxy import is_direct, no_proxy_variables
from support.common.environment import CHECKOUT

LOCAL = [
    "127.0.0.1:7672",
    "dns:///127.8.0.1:7672",
    "dns:///LocalHost.:7672",
    "dns:localhost:7672",
    "dns://192.0.2.53/localhost:7672",
    "dns:///0.0.0.0:7672",
    "ipv4:127.0.0.1:1,127.0.0.2:2",
    "ipv6:[::1]:7672",
    "[::ffff:127.0.0.1]:7672",
    "http://bucket.localhost:9000/path",
]
IN_CLUSTER = [
    "dns:///main-store:7672",
    "dns:7672",
    "main-store-0.main-store-pods:7672",
    "dns:///main-store-0.main-store-pods.shop.svc:7672",
    "main-store.shop.svc.cluster.local.:7672",
    "http://minio.lake.svc.k8s.example:9000",
    "https://10.96.0.1:443",
]
REMOTE = ["store.example.com:1", "localhost.example.com:1", "a.b.svc.example.com:1", "10.1.2.3:1", "[2001:db8::1]:1"]
INVALID = ["", "[::1"]


def direct_destinations():
    return [each for each in LOCAL + IN_CLUSTER + REMOTE + INVALID if is_direct(each)]


def test_only_this_machine_is_direct_outside_a_cluster(monkeypatch):
    monkeypatch.delenv("KUBERNETES_SERVICE_HOST", raising=False)
    assert direct_destinations() == LOCAL


def test_services_and_the_api_server_are_direct_in_a_pod(monkeypatch, tmp_path):
    (tmp_path / "resolv.conf").write_text("nameserver 10.96.0.10\nsearch shop.svc.k8s.example svc.k8s.example\n")
    monkeypatch.setattr("forebay.common.network.proxy.RESOLVER_FILE", tmp_path / "resolv.conf")
    monkeypatch.setenv("KUBERNETES_SERVICE_HOST", "10.96.0.1")
    assert direct_destinations() == LOCAL + IN_CLUSTER


def test_other_program_keeps_the_hosts_of_no_proxy(monkeypatch):
    monkeypatch.setenv("https_proxy", "http://proxy.example:3128")
    monkeypatch.setenv("no_proxy", "wiki.example")
    assert no_proxy_variables("https://localhost:9000")["NO_PROXY"] == "wiki.example,localhost"
    assert no_proxy_variables("https://s3.example:9000") == {}


@pytest.mark.slow
@pytest.mark.parametrize("directory", ["services", "operator", "spark", "examples"])
def test_every_module_with_a_library_that_reads_proxy_variables_applies_the_rule(directory):
    connects = re.compile(r"secure_channel\(|urlopen\(|S3Store\(|SpanExporter\(|\.create_client\(|trust_env")
    sources = {path: path.read_text() for path in (CHECKOUT / directory).rglob("*.py")}
    assert not [path for path, text in sources.items() if connects.search(text) and "network.proxy" not in text]
