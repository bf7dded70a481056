"""Defines the error text with which a Store refuses a message in order to preserve message order.

If a publisher sets `keep_key_order` and one of its messages is refused, later messages with the same ordering key are
refused too. Otherwise they would be stored ahead of the first message.
"""

HELD_BACK = "it would overtake a refused message with the same ordering key: publish both again, in their order"
"""The `Confirm.reason` with which a Store refuses a message in order to preserve the message order.

An earlier message with the same ordering key was refused, and this one must not overtake it. Clients compare this text,
so it must not change.
"""
