"""Makes connections to local and in-cluster destinations bypass the proxy set in `https_proxy` and similar.

A proxy can reach neither this machine's loopback addresses nor the inside of a cluster. This module therefore provides
the options that make each client library connect to them directly. For other destinations, each library follows the
proxy variables itself, including `no_proxy`. pyarrow does not, so it is given their proxy. aiohttp and raw sockets use
no proxy.
"""

import os
import re
from contextlib import suppress
from ipaddress import ip_address, ip_network
from pathlib import Path
from urllib.parse import unquote, urlsplit

GRPC_DIRECT = ("grpc.enable_http_proxy", 0)
"""The gRPC channel option that bypasses any HTTP proxy.

Use it when the destination is known to be a pod, which a proxy could not reach.
"""

_GRPC_SCHEME = re.compile(r"^(dns|ipv4|ipv6):(?!\d+$)(//[^/]*/|/)?")
_CLUSTER_NAME = re.compile(r"[^.]+|.+\..+\.svc|.+\.cluster\.local|[^.]+\.[^.]+-pods")
RESOLVER_FILE = Path("/etc/resolv.conf")


def is_direct(destination: str) -> bool:
    """Return whether a URL, a gRPC target or `host:port` must be reached without a proxy."""
    host = _host(destination)
    api_server = os.environ.get("KUBERNETES_SERVICE_HOST")  # set in every pod
    if host == api_server or host.rpartition(".")[2] == "localhost":
        return True
    try:
        address = ip_address(host)
    except ValueError:
        return bool(api_server and (_CLUSTER_NAME.fullmatch(host) or host.endswith(_service_domains())))
    address = getattr(address, "ipv4_mapped", None) or address
    return address.is_loopback or address.is_unspecified


def grpc_proxy_options(target: str) -> list[tuple[str, int]]:
    """Return the gRPC channel options that bypass the HTTP proxy if `target` is local or in the cluster."""
    return [GRPC_DIRECT] if is_direct(target) else []


def object_store_proxy_options(url: str) -> dict[str, str]:
    """Return the obstore and deltalake options that bypass the HTTP proxy for a local or in-cluster `url`."""
    # They ignore the variables only if they are given a proxy, so they get one that applies to no host.
    return {"proxy_url": url, "proxy_excludes": "*,0.0.0.0/0,::/0"} if is_direct(url) else {}


def arrow_proxy_options(url: str) -> dict[str, str | int] | None:
    """Return pyarrow's `proxy_options` for the HTTP proxy that the variables name for `url`, if any."""
    from urllib.request import getproxies_environment  # slow to import, and clients do not need it

    proxies = getproxies_environment()
    named = proxies.get(urlsplit(url).scheme) or proxies.get("all")
    if not named or is_direct(url) or any(_is_excluded(_host(url), rule) for rule in proxies.get("no", "").split(",")):
        return None
    proxy = urlsplit(named if "://" in named else f"http://{named}")
    if proxy.scheme not in ("http", "https"):  # pyarrow supports no others
        return None
    return {
        "scheme": proxy.scheme,
        "host": proxy.hostname or "",
        "port": proxy.port or (443 if proxy.scheme == "https" else 80),
        "username": unquote(proxy.username or ""),
        "password": unquote(proxy.password or ""),
    }


def _is_excluded(host: str, rule: str) -> bool:
    """Return whether an item of `no_proxy`, which is `*`, a domain, an address or a network, covers a host."""
    rule = rule.strip().lower().removeprefix(".")
    with suppress(ValueError):
        return ip_address(host) in ip_network(rule, strict=False)
    return rule in ("*", host) or host.endswith(f".{rule}")


def no_proxy_variables(url: str) -> dict[str, str]:
    """Return the `no_proxy` variables that make another program, such as a JVM, reach `url` without a proxy.

    The result is empty unless a proxy is set and `url` is local or in the cluster.
    """
    from urllib.request import getproxies_environment  # slow to import, and clients do not need it

    proxies = getproxies_environment()
    if not (proxies.keys() & {"http", "https"} and is_direct(url)):
        return {}
    hosts = ",".join(filter(None, (proxies.get("no"), _host(url))))
    return {"no_proxy": hosts, "NO_PROXY": hosts}


def _service_domains() -> tuple[str, ...]:
    """Return the DNS suffixes of this cluster's Services, such as `.svc.cluster.local`.

    They are read from the DNS search list that the kubelet gives a pod.
    """
    try:
        lines = RESOLVER_FILE.read_text(errors="replace").lower().splitlines()
    except OSError:
        return ()
    searched = [domain for line in lines if line.startswith("search") for domain in line.split()]
    return tuple(f".{domain.removesuffix('.')}" for domain in searched if domain.startswith("svc."))


def _host(destination: str) -> str:
    location = _GRPC_SCHEME.sub("", destination).partition(",")[0]
    try:
        host = urlsplit(location if "://" in location else f"//{location}").hostname
    except ValueError:  # The library reports an invalid destination.
        return ""
    return (host or "").removesuffix(".")
