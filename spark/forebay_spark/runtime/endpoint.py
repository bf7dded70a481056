"""Blocking gRPC connections to a Forebay service, for the driver and for tasks."""

from dataclasses import dataclass
from pathlib import Path

import grpc

from forebay.client.channels import parse_target
from forebay.client.urls import is_tls_url
from forebay.common.grpc.channel import ChannelSettings
from forebay.common.network.proxy import grpc_proxy_options
from forebay.common.security.certificates import load
from forebay.common.security.tls import channel_credentials, machine_credentials


@dataclass(frozen=True)
class ServiceEndpoint:
    """A service's address and the client's certificate. Picklable, so that each task opens its own channel."""

    address: str
    """`host:port`, `unix:/path`, or `name@host:port` to verify the server's certificate against `name`."""
    tls: Path | None = None
    """A directory with `tls.crt`, `tls.key` and `ca.crt`, at the same path on every machine."""

    def channel(self) -> grpc.Channel:
        """Open a channel. Raises `AddressError` or `CertificateError`."""
        target, name = parse_target(self.address)
        options = [*ChannelSettings(server_name=name).options(), *grpc_proxy_options(target)]
        if self.tls is not None:
            return grpc.secure_channel(target, channel_credentials(load(self.tls)), options)
        if is_tls_url(self.address):
            return grpc.secure_channel(target, machine_credentials(), options)
        return grpc.insecure_channel(target, options)
