"""The announcer service: a BitTorrent tracker that forwards announces to upstream trackers.

Begin with `tracker`, which connects the parts, then read `frontends.announce_handler` and `forwarding.dispatcher`. The
package uses these terms:

- forwarder: an upstream tracker to which announces are forwarded.
- job: one client's announce, addressed to one forwarder. Jobs wait in a queue, from which worker tasks send them.
- isolated: describes a forwarder that is slower than others. Its requests run in extra tasks, so that they do not keep
  the workers busy.
- held job: a job that waits outside the queue, because its forwarder is suspended or isolated.
- overflow: the Redis stream for jobs that do not fit in the queue.
"""
