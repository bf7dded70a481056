"""Dead letters: the messages that a queue rejects, expires or has no room for, on their way to other queues.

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

In every state, the letter is a held message of its own queue. It leaves in the same move in which it arrives. If a
target keeps its own files, or none is durable, it leaves once they have confirmed.

`decision` has the rules, and `forwarder` carries them out for the whole Store. Each queue has a `publisher`, which
sends its letters and removes them, and keeps the others in `waiting`. Delayed messages that are due take the same path.
"""
