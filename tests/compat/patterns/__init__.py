"""Application patterns, written with only what the manual offers.

Add one for each program that a release has broken.
"""

from compat.patterns import client_endings, consumers, others, publishers, router_endings  # noqa: F401 they register their patterns
