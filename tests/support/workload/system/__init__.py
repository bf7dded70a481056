"""A seeded workload for a whole installation under `forebay up`, with a ledger of every message.

Except for mirrors, it uses only commands, manifests and public clients, so that it also runs against another release.
`AGAINST` names its version or commit, or the absolute path of a checkout."""
