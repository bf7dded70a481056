"""Definitions of the `forebay spill` commands, which manage the data that services store in Redis."""

from pathlib import Path
from typing import Annotated

import typer

from forebay.cli.confirmation import YesOption, confirm_deletion
from forebay.cli.durations import duration_option
from forebay.cli.options import Output, OutputOption
lazy from forebay.cli.async_runner import run_loop
lazy from forebay.cli.spill.purge import describe_service, purge_service, read_url
lazy from forebay.cli.spill.tls_proxy import serve_tls
lazy from forebay.runtime import configure_logs

group = typer.Typer(no_args_is_help=True, help="Manage the data that services store in Redis.")


@group.callback()
def spill() -> None:
    """Manage the data that services store in Redis."""


@group.command(epilog="Example: `forebay spill purge outfeed 3f2b9c52-8a53-4d0e-9d6e-1c9f3a1e7b10 --url-file url`")
def purge(
    service: Annotated[str, typer.Argument(metavar="SERVICE", help="Type of the deleted service, e.g. `outfeed`.")],
    uid: Annotated[str, typer.Argument(metavar="UID", help="UID of the service's resource.")],
    url: Annotated[
        str, typer.Option("--url", metavar="URL", help="Redis URL. Use --url-file if it contains a password.")
    ] = "",
    url_file: Annotated[
        Path | None, typer.Option("--url-file", metavar="FILE", help="File that contains the Redis URL.")
    ] = None,
    wait: Annotated[
        float,
        duration_option("--wait", "Time to wait for Redis, and for the service's leases to expire."),
    ] = 60.0,
    output: OutputOption = Output.TABLE,
    url_options: Annotated[
        str,
        typer.Option("--url-options", metavar="QUERY", help="Options to add to the URL, e.g. `ssl_ca_certs=ca.crt`."),
    ] = "",
    yes: YesOption = False,
) -> None:
    """Delete the Redis data of a service that no longer exists, after showing its number of backlogs and asking.

    Nothing is deleted if the service is still running. The command is safe to repeat. The exit status is 1 if the
    service is running, and 3 if Redis is unavailable.
    """
    configure_logs("warning")
    secret = read_url(url, url_file, url_options)
    if not yes:
        confirm_deletion(run_loop(describe_service(service, uid, secret, wait)))
    run_loop(purge_service(service, uid, secret, wait, output))


@group.command(hidden=True, epilog="Example: `forebay spill tls-proxy /etc/forebay/tls 6380 6379`")
def tls_proxy(
    directory: Annotated[Path, typer.Argument(metavar="DIR", help="Directory with tls.crt, tls.key and ca.crt.")],
    port: Annotated[int, typer.Argument(metavar="PORT", help="Port on which to accept TLS.")],
    server_port: Annotated[int, typer.Argument(metavar="SERVER_PORT", help="Port of the server on 127.0.0.1.")],
) -> None:
    """Run a proxy that accepts TLS connections for the Valkey server in the pod of a managed Spill."""
    configure_logs("info")
    run_loop(serve_tls(directory, port, server_port))
