"""The clients log through the standard library, and stay structured inside Forebay's own processes."""

import json
import logging
import subprocess
import sys

import pytest

from forebay.common.library_log import LibraryLogger


def test_a_record_has_the_event_and_its_fields_in_its_message(caplog):
    LibraryLogger("forebay.client.example").warning("will be retried", seconds=2, problem="100% full")
    assert caplog.record_tuples == [
        ("forebay.client.example", logging.WARNING, "will be retried: seconds=2 problem='100% full'")
    ]
    assert caplog.records[0].pathname == __file__


@pytest.mark.slow
def test_a_service_logs_the_fields_separately_and_redacted():
    program = (
        "from forebay.common.library_log import LibraryLogger;"
        "from forebay.runtime import configure_logs; configure_logs();"
        "LibraryLogger('forebay.client').warning('will be retried', seconds=2, password='hunter2')"
    )
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True)
    entry = json.loads(done.stderr)
    assert (entry["event"], entry["seconds"], entry["logger"]) == ("will be retried", 2, "forebay.client")
    assert "hunter2" not in done.stderr
