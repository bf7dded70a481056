"""Interprets the access rules in a service's `spec.access`, which say who may call which gRPC methods. No I/O.

It covers principals (the names in client certificates), method globs, roles, and reserved words such as `@clients`.
"""
