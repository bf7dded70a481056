"""Compares the claims of each layer with the facts, at the moment at which they are made.

The ledger sees only the result of a call, and a second subscriber or a repetition often hides a false claim.
`facts.py` has what really happened. The docstrings of `receiver.py`, `storage.py`, `sender.py`, `outcomes.py` and
`client.py` list the checks. They only observe, so they leave a run unchanged.

A *copy* is one publication of a sample, at one position of a publisher. Its *fate* at a destination is what the
publishing node can know from the acknowledgements that have arrived.
"""

from support.conduit.simulation.checks.client import ClientChecks
from support.conduit.simulation.checks.facts import Facts
from support.conduit.simulation.checks.outcomes import OutcomeChecks
from support.conduit.simulation.checks.receiver import ReceiverChecks
from support.conduit.simulation.checks.sender import SenderChecks
from support.conduit.simulation.checks.storage import StorageChecks


def checking_patches(world):
    """Yield the patches that make the product's calls pass through all checks. Apply each before taking the next."""
    facts = Facts(world)
    for kind in ReceiverChecks, StorageChecks, SenderChecks, OutcomeChecks, ClientChecks:
        yield from kind(facts).patches()
