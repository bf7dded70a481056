"""Serves the `Send`, `Request` and `Subscribe` RPCs, for callers that host no endpoints themselves.

The router runs a Router thread on behalf of each caller, which sends and receives its
messages.
"""
