"""Plain gRPC channels and HTTP requests that ignore the machine's proxy variables.

The suite does not set `no_proxy` instead, because that would hide a connection of the product that uses a proxy.
"""

from urllib.request import HTTPSHandler, ProxyHandler, build_opener

import grpc

DIRECT = ("grpc.enable_http_proxy", 0)


def insecure_channel(target, options=()):
    return grpc.aio.insecure_channel(target, [*options, DIRECT])


def secure_channel(target, credentials):
    return grpc.aio.secure_channel(target, credentials, [DIRECT])


def blocking_channel(target, options=()):
    return grpc.insecure_channel(target, [*options, DIRECT])


def urlopen(request, timeout, context=None):
    return build_opener(ProxyHandler({}), HTTPSHandler(context=context)).open(request, timeout=timeout)
