"""Former location of the compaction plan types."""

from forebay.spill.compaction import Input, Output, Plan, Reason

__all__ = ["Input", "Output", "Plan", "Reason"]
