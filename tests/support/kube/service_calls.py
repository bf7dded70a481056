"""Calls to the services that run in a test namespace."""

import asyncio
import itertools

import grpc

from forebay.client import Outcome
from support.kube.operator_namespace import OperatorNamespace

serial = itertools.count(1)


async def offer_one(cluster: OperatorNamespace) -> bytes:
    """Offer an article that was never offered before; its message-id."""
    message_id = f"<{next(serial)}@editing.example>"
    head = f"Path: test!not\r\nFrom: a@b.example\r\nNewsgroups: misc.test\r\nSubject: x\r\nMessage-ID: {message_id}\r\n"
    (verdict,) = await cluster.offer("hub", [f"{head}Date: Fri, 27 Nov 2026 12:00:00 +0000\r\n\r\nHello.\r\n".encode()])
    assert verdict.outcome == Outcome.OUTCOME_ACCEPTED
    return message_id.encode()


STATUS = "/forebay.config.v1.ConfigService/GetStatus"


async def answer(cluster, workload, files, host=""):
    """Call a service's pod with the files of a Secret, and return the name of the status code."""
    pod = await cluster.client.get("Pod", cluster.namespace, f"{workload}-0")
    [port] = (each["containerPort"] for each in pod["spec"]["containers"][0]["ports"] if each["name"] == "grpc")
    credentials = grpc.ssl_channel_credentials(files["ca.crt"], files["tls.key"], files["tls.crt"])
    name = ("grpc.ssl_target_name_override", host or f"{workload}.{cluster.namespace}.svc")
    options = [name, ("grpc.enable_http_proxy", 0), ("grpc.use_local_subchannel_pool", 1)]
    async with grpc.aio.secure_channel(f"ipv4:{pod['status']['podIP']}:{port}", credentials, options) as channel:
        call = channel.unary_unary(STATUS)(b"", timeout=30)
        await asyncio.gather(call, return_exceptions=True)
        return (await call.code()).name
