"""Forwards dead letters, the messages that are rejected, expire or exceed a limit, to their target queues.

The diagram shows the states of a dead letter. Its queue sends dead letters in order from a FIFO (IN LINE).

    rejected, expired, over a limit
                 |
                 v            WAIT_IN_LINE: the line pauses
             IN LINE  <-----------------------------------------+
              ^  ^ |                                            |
     back-off |  | +---------------->  decide()  ---------------+
     is over  |  | a route appears,     |  |  |
              |  | or a limit evicts it |  |  |  DELIVER, SET_ASIDE, DROP_...
              |  |                      |  |  v
              | UNROUTED <--------------+  | IN FLIGHT --- committed ---> gone from its queue
              |           WAIT_FOR_ROUTE   |  |
           REFUSED <-----------------------+--+  a target has crashed (back in line, if the order matters)
                          WAIT_FOR_ROOM

In every state, the message stays in its source queue, like an unacknowledged one. It is normally removed from there in
the same atomic commit that adds it to its targets. If a durable target does not use the write-ahead log, or no target
uses it, the message is instead removed after the targets have confirmed it.

The module `decision` has the rules, and `forwarder` applies them for the whole Store. For each queue, `publisher` sends
the dead letters and removes them, and `waiting` keeps those that cannot be sent yet. Delayed messages are forwarded in
the same way when their delay ends, and so are the jobs that fail in a queue without a target; see `failed_jobs`.
"""
