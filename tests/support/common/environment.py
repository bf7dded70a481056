"""Where the checkout is, and what the environment asks of a test run."""

import os
import sys
from pathlib import Path

TESTS = Path(__file__).parents[2]
CHECKOUT = TESTS.parent
DATA = TESTS / "data"
PEER_SCRIPTS = TESTS / "support" / "peers" / "scripts"
FOREBAY = Path(sys.executable).with_name("forebay")
SCALE = int(os.environ.get("SCALE", "1"))
"""Size of the tests: 1 by default, 10 for the full sizes."""
