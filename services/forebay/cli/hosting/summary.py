"""The summary that `forebay up` prints once its services have started."""

import sys
from collections.abc import Collection, Iterable, Mapping

from forebay.api.v1alpha1 import Service
from forebay.cli.options import Output
from forebay.cli.output import print_json, print_table
from forebay.cli.terminal import echo
from forebay.hosting.addresses import join_host_port
from forebay.hosting.host_options import HostOptions
from forebay.hosting.risky_settings import summarize
from forebay.hosting.selection import namespaced_name
from forebay.hosting.service_group import ServiceGroup, ServiceGroupConfig, log_risks
from forebay.runtime import ResourceResult
from forebay.runtime.config.changes import Identity

LABELS = {"grpc": "gRPC", "amqp": "AMQP", "mqtt": "MQTT", "ws": "WebSocket", "management": "Management"}


def listener_addresses(resource: Service, hosting: HostOptions) -> dict[str, str]:
    """Return `host:port` of each enabled listener."""
    settings = hosting.settings(resource)
    found = {"grpc": settings.grpc.listen, "health": settings.http}
    if settings.grpc.login_listen and hosting.tls:
        found["grpcs"] = settings.grpc.login_listen
    # Only a Store with mirrors opens its relay, and mirrors need Kubernetes.
    for name, listener in resource.spec.listeners.model_dump(exclude={"relay"}, exclude_none=True).items():
        if listener.get("enabled", True):
            host = listener.get("address") or listener.get("group") or "127.0.0.1"
            found.setdefault(name, join_host_port(host, listener["port"]))
    return found


def print_summary(
    resources: Iterable[Service],
    hosting: HostOptions,
    delayed: Collection[str],
    output: Output,
    console: str = "",
    urls: Mapping[str, str] | None = None,
) -> None:
    """Print the services that have been started, with their addresses and the web console's URL.

    `delayed` names the services that will start later. `urls` is given for the default broker, which runs when there
    are no manifests. It maps each listener to its URL, and is printed instead of the table of services.
    """
    services, rows = [], []
    for resource in resources:
        listeners = listener_addresses(resource, hosting)
        state = "delayed" if resource.metadata.name in delayed else "started"
        identity = dict(zip(("kind", "namespace", "name"), resource.identity, strict=True))
        services.append({**identity, "state": state, "listeners": listeners})
        others = ", ".join(f"{name} {address}" for name, address in listeners.items() if name not in {"grpc", "health"})
        name = namespaced_name(resource).removeprefix("default/")
        rows.append((f"{resource.kind} {name}", state, listeners["grpc"], listeners["health"], others))
    if output is Output.JSON:
        print_json({"data": str(hosting.data), "services": services, "console": console or None, "urls": urls or {}})
    elif urls:
        labeled = {LABELS[name]: url for name, url in urls.items()} | {"Console": console}
        lines = (f"{label + ':':12}{url}" for label, url in labeled.items() if url)
        echo(f"The broker is ready, with its data in {hosting.data}. Press Ctrl-C to stop it.", *lines, sep="\n")
    else:
        print_table(f"Services (data in {hosting.data})", ("service", "state", "gRPC", "health", "other"), rows)
        if console:
            echo(f"Console: {console}")
    sys.stdout.flush()


def warn_if_refused(service: Identity, results: Iterable[ResourceResult]) -> None:
    """Print a warning for each setting that a service could not apply.

    For example, an address in the startup summary may be in use by another program.
    """
    for result in results:
        for error in result.violations if result.identity == service else ():
            echo(f"Warning: {result.kind} {result.name}: {error.field}: {error.description}", err=True)


def report_start(group: ServiceGroup, config: ServiceGroupConfig, output: Output, console: str) -> None:
    """Print the startup summary of the services in `group`, followed by the warnings about their configuration.

    `console` is the URL of the web console, or a text that says where to find it.
    """
    urls = config.broker.urls() if config.broker else None
    print_summary(group.resources.values(), config.hosting, config.delays, output, console, urls)
    for note in config.broker.notes() if config.broker else ():
        echo(note, err=True)
    if output is not Output.TABLE:
        log_risks(group.risks)
        return
    for identity, host in group.hosts.items():
        warn_if_refused(identity, host.configuration.revisions.results)
    for warning in summarize(group.risks):
        echo(f"Warning: {warning}", err=True)
