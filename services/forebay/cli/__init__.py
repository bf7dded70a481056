"""The `forebay` command. The `commands` modules import little; heavy modules are imported when a command runs."""

import os
import signal

from forebay.runtime.mixed_installation import report_mixed_installation

TERMINATED = 128 + signal.SIGTERM

if os.getpid() == 1:
    # PID 1 has no default signal actions. Until a service installs its own handler, SIGTERM would be ignored and the
    # container would run for its whole grace period.
    signal.signal(signal.SIGTERM, lambda *_: os._exit(TERMINATED))

report_mixed_installation()
