"""How a Store tells a publisher with `keep_key_order` that it has held a message back."""

HELD_BACK = "it would overtake a refused message with the same ordering key: publish both again, in their order"
"""The `Confirm.reason` of such a message. Clients compare it, so it must not change."""
