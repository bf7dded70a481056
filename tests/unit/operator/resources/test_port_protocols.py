"""The protocols that Services declare, by which a service mesh decides whether to parse a connection."""

import pytest

from support.kube import operator_objects as make

PEM = {"secretRef": {"name": "news", "key": "tls.crt"}}


def declared(objects, name):
    ports = (port for each in objects if each["kind"] == "Service" for port in each["spec"]["ports"])
    return {port.get("appProtocol") for port in ports if port["name"] == name}


@pytest.mark.parametrize(
    ("name", "listener", "protocol"),
    [
        *((name, {}, "tls") for name in ("grpc", "grpcs", "amqps", "mqtts", "wss")),
        *((name, {}, "tcp") for name in ("amqp", "mqtt", "ws")),
        ("management", {}, "http"),
        ("management", {"tls": {}}, "https"),
    ],
)
def test_every_service_of_a_store_declares_a_listener_alike(name, listener, protocol):
    store = make.store(listeners={name: listener}, externalService={"listeners": [name]})
    assert declared(make.objects_of_store(store), name) == {protocol}


@pytest.mark.parametrize(("mode", "protocol"), [("implicit", "tls"), ("starttls", "tcp")])
def test_nntp_is_declared_as_tls_only_if_it_starts_with_a_handshake(mode, protocol):
    outfeed = make.outfeed(listeners={"nntp": {"tls": {"mode": mode, "certificateFrom": PEM, "keyFrom": PEM}}})
    assert declared(make.objects_of_outfeed(outfeed), "nntp") == {protocol}


def test_socket_listener_of_a_router_is_declared_as_tls():
    assert declared(make.objects_of_router(make.router(listeners={"tcp": {}})), "tcp") == {"tls"}
