"""Paths in the checkout, and test settings from environment variables."""

import math
import os
import secrets
import sys
from importlib.metadata import version
from pathlib import Path

TESTS = Path(__file__).parents[2]
VERSION = version("forebay")
CHECKOUT = TESTS.parent
DATA = TESTS / "data"
PEER_SCRIPTS = TESTS / "support" / "peers" / "scripts"
CACHE = Path(os.environ.get("CLUSTER_CACHE", Path.home() / ".cache" / "forebay-cluster"))
"""Where the install scripts put the programs from conda-forge."""
FOREBAY = Path(sys.executable).with_name("forebay")
SCALE = int(os.environ.get("SCALE", "1"))
"""Size of the tests: 1 by default, 10 for the full sizes."""
EXPLORE = os.environ.get("EXPLORE", "0") != "0"
"""Whether randomized tests look for new cases instead of repeating the same ones."""
FEW_EXAMPLES = os.environ.get("FEW_EXAMPLES", "0") != "0"
"""Whether property tests get a tenth of their examples, as in `make test`."""
CI = bool(os.environ.get("CI"))
"""Whether every test must run: CI installs all that they need."""
SEED = int(os.environ.get("SEED", secrets.randbits(32) if EXPLORE else 1))


def examples(count: int) -> int:
    """Return how many examples a property test gets that has `count` by default."""
    if FEW_EXAMPLES and not EXPLORE:
        count = math.ceil(count / 10)
    return count * SCALE * (10 if EXPLORE else 1)
