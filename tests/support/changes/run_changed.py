"""`make test-changed`: runs the tests of a tier that have not passed since a change that can affect them."""

import argparse

from support.changes.checkout import Checkout, run_tool
from support.changes.reach_map import TIERS, run_outdated_tests


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("tier", choices=TIERS)
    parser.add_argument("--workers", default="0")
    options = parser.parse_args()
    run_outdated_tests(Checkout(), options.tier, ["--numprocesses", options.workers], {})


if __name__ == "__main__":
    run_tool(main)
