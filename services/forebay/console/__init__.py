"""The web console: one site that shows and administers all services through their gRPC APIs.

Begin with `kind` and `model`, then read `site`. Terms:

- source: the installation that is shown: the services of `forebay up`, or a namespace of a cluster.
- item: anything that has a page: a resource, or a part of a service, such as a queue.
- kind: the description of how items of one type are polled, shown and administered.
- snapshot: all items and problems at one time.
- section: a table or other block of a page. Facts are a section of labeled values.
- reading: the value of a gauge, or the rate of a counter.
"""
