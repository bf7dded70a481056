"""The limit of a message's delay. It has its own module so that a command's help need not import the client."""

MAX_DELAY_SECONDS = 3650 * 86_400
