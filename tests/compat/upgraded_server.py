"""A Store pod that runs the code of an earlier release until it is upgraded."""

import json
import os
import sys

from forebay.runtime.config.document import encode
from support.common.eventually import eventually
from support.common.processes import Running
from support.store.server import StoreServer

POD = """
import json, sys
from functools import partial
from pathlib import Path
import forebay
from forebay.runtime import DrainSettings, GrpcSettings, HostSettings
from support.common.harness import _serve
from support.store.server import PodConfig, _create

code, data, health, revision, document, name, ports, api, account, lease = json.loads(sys.argv[1])
assert forebay.__file__.startswith(code)
pod = PodConfig(name, ports, api, Path(account), lease)
settings = HostSettings(
    grpc=GrpcSettings(pod.address(name)), http=health, drain=DrainSettings(calls=5.0), operator="operator"
)
_serve(partial(_create, Path(data), pod), settings, revision, bytes.fromhex(document))
"""


class UpgradedServer(StoreServer):
    """Runs the released code in `code`, or this checkout once that is None."""

    code = None

    async def start(self, within=60.0):
        if self.code is None:
            return await super().start(within)
        pod, document = self._pods, self._document()
        service = self.code, self.data, f"127.0.0.1:{self.health_port}", document.revision, encode(document).hex()
        arguments = json.dumps([*service, pod.name, pod.ports, pod.api, pod.account, pod.lease], default=str)
        path = os.pathsep.join(str(self.code / each) for each in ("services", "tests"))
        self.running = Running([sys.executable, "-c", POD, arguments], self._log, {"PYTHONPATH": path})
        return await eventually(self._is_ready, within=within)
