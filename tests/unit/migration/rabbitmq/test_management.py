"""The answers of RabbitMQ's management API while a node restarts."""

import json
from urllib.parse import parse_qs, urlsplit

import pytest

from forebay.migration.rabbitmq.endpoint import Endpoint
from forebay.migration.rabbitmq.management import ManagementApi


class OneNode(ManagementApi):
    """Like RabbitMQ, it reports only the columns asked for, and writes an object without fields as an empty list."""

    def __init__(self, node):
        super().__init__(Endpoint("http://rabbit", "admin", "secret"), None)
        self._node = node

    async def _get(self, path):
        columns = parse_qs(urlsplit(path).query)["columns"][0].split(",")
        return json.dumps([{key: self._node[key] for key in columns if key in self._node} or []]).encode()


@pytest.mark.parametrize(
    ("statistics", "has_alarm"),
    [({}, False), ({"mem_alarm": False, "disk_free_alarm": True}, True)],
    ids=["starting", "full disk"],
)
async def test_alarms_can_be_read_before_a_node_has_statistics(statistics, has_alarm):
    assert await OneNode({"name": "rabbit@host"} | statistics).has_alarm() == has_alarm
