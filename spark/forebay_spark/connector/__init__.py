"""The Spark data source `forebay.store`, which reads and writes the queues of a Store.

The function `register` makes this source and `forebay.table` available in a Spark session. Begin with the module
`source`, then read `ranges` and `cursor`. Terms:

- position: a message's number in its queue. Each priority level has its own range of positions.
- incarnation: an ID of a queue that changes when the queue is restored or created again.
- claim: a reader's exclusive right to remove messages from a queue.
- gap: a range of positions that is known to hold no messages.
- lane: the unread messages of one priority level of a queue.
"""

from forebay_spark.connector.source import FORMAT, StoreSource, register, start_session

__all__ = ["FORMAT", "StoreSource", "register", "start_session"]
