"""Dead letters: messages that leave a queue for another one."""
