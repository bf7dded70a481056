"""Builds container probes."""

from forebay_operator.body import Body


def http_probes() -> Body:
    """Build the startup, liveness and readiness probes for a service's `health` port.

    That port serves plain HTTP, so the probes need no certificate. The startup probe allows ten minutes, because
    reading a large log can take minutes. The liveness probe allows 30 seconds, so that a process that is briefly
    stalled by a full disk or a busy node is not restarted.
    """
    return {
        "startupProbe": probe(http_get("/healthz"), period=2, failures=300),
        "livenessProbe": probe(http_get("/healthz"), period=10, failures=3),
        "readinessProbe": probe(http_get("/readyz"), period=5, failures=2),
    }


def tcp_probes(port: str) -> Body:
    """Build the startup, liveness and readiness probes for a Valkey server, as TCP checks of `port`.

    They run no command, because a Valkey image need not contain a client. Valkey accepts connections before it has
    loaded its data, and tells clients to wait until it has.
    """
    connect = {"tcpSocket": {"port": port}}
    return {
        "startupProbe": probe(connect, period=2, failures=300),
        "livenessProbe": probe(connect, period=10, failures=3),
        "readinessProbe": probe(connect, period=5, failures=2),
    }


def http_get(path: str) -> Body:
    """Build an HTTP GET action for the health port."""
    return {"httpGet": {"path": path, "port": "health", "scheme": "HTTP"}}


def probe(action: Body, period: int, failures: int) -> Body:
    """Build a probe that runs every `period` seconds and fails after `failures` consecutive errors."""
    return {**action, "periodSeconds": period, "failureThreshold": failures, "timeoutSeconds": 5}
