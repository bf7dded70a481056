"""Drops the undelivered messages of offline MQTT sessions when disk space runs short.

The shortage can be on the volume, or in a virtual host's `maxStoredBytes` quota.
"""

from collections.abc import Callable

from forebay.store.mqtt.server import MqttServer


class OfflineBacklogs:
    """Frees disk space by trimming the backlogs of offline MQTT sessions. It implements `Holder`."""

    def __init__(self, server: MqttServer) -> None:
        self._server = server

    def sizes(self) -> dict[str, int]:
        """Return the bytes of the messages that wait for MQTT sessions, by virtual host."""
        server = self._server
        if not server.ready.is_set():
            return {}
        log = server.sessions.dispatcher.log
        return {host: server.space.stored_bytes(log, host) for host in log.sizes}

    def may_drop(self, host: str) -> bool:
        """Return whether a virtual host has offline MQTT sessions with messages that may be dropped.

        The Store's settings must allow such drops.
        """
        server = self._server
        return server.context.trims_offline() and server.sessions.dispatcher.trimmer.has_offline_backlog(host)

    async def free(self, host: str, size: Callable[[], int]) -> None:
        """Free about `size()` bytes of disk space by dropping messages of offline MQTT sessions.

        The sessions with the largest backlogs lose their oldest messages.
        """
        if self._server.ready.is_set():
            await self._server.sessions.dispatcher.trimmer.free(host, size())
