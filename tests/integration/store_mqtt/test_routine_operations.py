"""Rollouts and changes of permissions, which devices must not notice."""

import asyncio
from itertools import cycle
from pathlib import Path

import pytest

from integration.store_mqtt.calls import call, configure, crash, events, queued
from support.common.eventually import eventually
from support.store.mqtt_pair import MqttPair
from support.store.pods import StorePods

pytestmark = pytest.mark.slow

EVERYTHING = {"configure": ".*", "write": ".*", "read": ".*"}


class TestMirroredStore:
    """The blocking clients run in threads, because the fake API server needs the event loop."""

    @pytest.fixture
    def port(self):
        return None

    @pytest.fixture
    async def pods(self, tmp_path):
        pods = StorePods(tmp_path)
        pods.enable_mqtt(reconnectGracePeriod="1h")
        pods.queue("wills", bindings=["wills"])
        try:
            await pods.start()
            await pods.wait_in_sync()
            yield pods
        finally:
            await pods.close()

    async def test_rolling_restart_publishes_no_will_and_loses_nothing(self, pods, paho, raw):
        jobs = []

        def work_through(pod):
            """Connect a device, and a worker with a clean session that gets all jobs so far and finishes none."""
            device = paho("device", port=pod.mqtt_port, will="wills")
            worker = raw(port=pod.mqtt_port).subscribe("$share/workers/jobs")
            jobs.append(b"%d" % len(jobs))
            assert device.publish("jobs", jobs[-1]) == 0
            assert sorted(worker.receive().payload for _ in jobs) == jobs
            return device

        ports = cycle(each.mqtt_port for each in pods.pods.values())
        pairs = [MqttPair(qos, lambda: next(ports)) for qos in (1, 2)]
        await asyncio.to_thread(lambda: raw("offline", port=next(ports)).subscribe("jobs").leave())
        async with asyncio.TaskGroup() as group:
            for pair in pairs:
                await pair.subscribe()
            traffic = [group.create_task(pair.run()) for pair in pairs]
            for pod, end in zip([*pods.mirrors(), pods.primary], ("stop", "kill", "stop"), strict=True):
                await asyncio.to_thread(work_through, pod)
                await getattr(pod, end)()
                await pods.ensure_running(pod)
                await pods.opened()
                await pods.wait_in_sync()
            for pair, task in zip(pairs, traffic, strict=True):
                await eventually(pair.finish, within=120)
                task.cancel()
        device = await asyncio.to_thread(work_through, pods.mirrors()[0])
        returned = await asyncio.to_thread(paho, "offline", port=next(ports), persistent=True)
        assert await asyncio.to_thread(returned.payloads, len(jobs)) == jobs
        assert await queued(pods.primary, "wills") == []
        device.drop()
        assert await eventually(lambda: queued(pods.primary, "wills"), within=60) == [b"device"]


async def test_new_permission_leaves_devices_in_their_virtual_host(server, paho):
    async def host_with(*hosts):
        server.user("oven", "secret", permissions=[EVERYTHING | {"virtualHost": each} for each in hosts])
        await server.applied()
        paho(name := "-".join(hosts), login=("oven", "secret"))
        return (await call(server, "ListSessions", client_id=name)).sessions[0].virtual_host

    server.spec["virtualHosts"] = [{"name": "plant"}, {"name": "lab"}]
    assert [await host_with("plant"), await host_with("lab", "plant")] == ["plant", "plant"]
    await crash(server)
    assert [await host_with("plant", "/"), await host_with("lab")] == ["plant", "lab"]


async def test_disconnection_for_an_unacceptable_message_names_the_remedy(server, raw):
    await configure(server, keepRefusedMessages=False)
    (device := raw("device")).publish("a/" * 40, b"x")
    assert device.read() is None
    assert "spec.mqtt.keepRefusedMessages" in (await events(server))["device", "INVALID_TOPIC"]


def test_idle_connection_has_no_timer_for_tcp_probes(port, raw):
    ends = f"0100007F:{port:04X} 0100007F:{raw().socket.getsockname()[1]:04X}"
    line = next(each for each in Path("/proc/net/tcp").read_text().splitlines() if ends in each)
    assert not line.split()[5].startswith("02:")
