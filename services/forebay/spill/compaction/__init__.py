"""Compaction of a service's Redis queues by an external job, while the service keeps running."""

from forebay.spill.compaction.compactor import KINDS, Compactor
from forebay.spill.compaction.plan import Batch, Commit, Extent, Input, Output, Plan, Remainder
from forebay.spill.keys import Reason

__all__ = ["KINDS", "Batch", "Commit", "Compactor", "Extent", "Input", "Output", "Plan", "Reason", "Remainder"]
