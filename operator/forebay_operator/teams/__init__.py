"""Decides what the resources of other namespaces may do in a Store. No I/O.

Read `admission` first. Terms:

- Confine: check a resource against its namespace's grant, and restrict its names and permissions to the grant.
- Admit: include a confined resource in the Store's configuration.
- Suspend: keep a queue, exchange or policy whose grant was revoked, without the fields that move messages.
"""
