"""Shrinks the message backlogs that services have spilled to Redis.

It removes duplicates, applies age and size limits, and compresses the entries. Begin with the module `owners`, then
read `rewriter` and `packer`. Terms:

- owner, spool, segment: see `forebay.spill`.
- token: an entry in an Outfeed's backlog. It refers to an article that is stored elsewhere.
- plan: the list of a backlog's segments (Redis streams) that a compaction may replace.
- step: the segments that one atomic commit replaces.
- piece: the entries that are compressed into one new Redis stream.
"""
