"""Offers the backlogs of offline sessions when the volume or the `maxStoredBytes` of their virtual host runs short."""

from collections.abc import Callable

from forebay.store.mqtt.server import MqttServer


class OfflineBacklogs:
    """The `Holder` of the MQTT backlogs."""

    def __init__(self, server: MqttServer) -> None:
        self._server = server

    def sizes(self) -> dict[str, int]:
        """Return the bytes of all backlogs, by virtual host."""
        server = self._server
        if not server.ready.is_set():
            return {}
        log = server.sessions.dispatcher.log
        return {host: server.space.stored_bytes(log, host) for host in log.sizes}

    def may_drop(self, host: str) -> bool:
        """Return whether the settings allow trimming, and an offline session has a backlog."""
        server = self._server
        return server.context.trims_offline() and server.sessions.dispatcher.trimmer.has_offline_backlog(host)

    async def free(self, host: str, size: Callable[[], int]) -> None:
        """Drop the oldest messages of the offline sessions with the largest backlogs."""
        if self._server.ready.is_set():
            await self._server.sessions.dispatcher.trimmer.free(host, size())
