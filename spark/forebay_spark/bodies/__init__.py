"""Converts JSON and protobuf bodies to typed columns, and proposes a schema for them. Nothing here needs a JVM.

Begin with `parsing`. Terms:

- path: the field names and array indexes, called steps, that lead from a body to a value.
- misfit: a value that does not fit the type of its column.
- problem: the text that describes a misfit, which goes into the column `body_error`.
"""
