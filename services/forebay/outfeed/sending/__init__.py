"""Outgoing NNTP connections: the handshake, the window of unanswered commands, and reply handling."""
