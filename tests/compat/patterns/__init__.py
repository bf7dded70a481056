"""Application patterns, written with only what the manual offers, so that they also run on earlier releases.

Add a pattern for each program that a release breaks. `compat.behavior` covers tables' columns and the chart's rights.
"""

from compat.patterns import client_endings, consumers, others, publishers, router_endings  # noqa: F401 they register their patterns
