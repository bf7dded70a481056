"""The streaming source `forebay.table`, which reads a Delta archive and then follows new messages.

Begin with the module `offsets`, then read `reader` and `planner`. Terms:

- incarnation: an ID of a queue that changes when the queue is restored or created again.
- series: the messages of one priority level in one incarnation of a queue.
- piece: the rows of one series in one data file.
- tail: the messages of a series that are still in the Store.
- frontier: the receive time up to which a queue is archived.
- horizon: the receive times that a query must not read yet, because another queue is not archived that far.
"""
