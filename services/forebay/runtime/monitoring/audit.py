"""Logs destructive actions together with who took them."""

import structlog

log = structlog.stdlib.get_logger("forebay.audit")


def record_action(action: str, user: str, peer: str, **facts: object) -> None:
    """Log one action. `user` is a login or the name in a certificate, and empty if there is neither."""
    log.info(action, audit=True, user=user or "anonymous", peer=peer, **facts)
