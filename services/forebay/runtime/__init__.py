"""Infrastructure shared by all services: gRPC hosting, configuration, TLS, authorization, metrics, logs and leases.

Names that need the gRPC server, aiohttp or the API models are imported on first use. Programs that need only errors and
back-off, such as Spark workers, start a second sooner as a result.
"""

from typing import TYPE_CHECKING

from forebay.lazy_exports import lazy_exports
from forebay.runtime.address import Address, parse_address
from forebay.runtime.backoff import Backoff, BackoffSettings
from forebay.runtime.bounded import ByteBudget
from forebay.runtime.clock import Clock, SystemClock
from forebay.runtime.document import ConfigDocument
from forebay.runtime.errors import (
    AbortedError,
    AddressError,
    AlreadyExistsError,
    CertificateError,
    DeadlineExceededError,
    DrainTimeoutError,
    FailedPreconditionError,
    FieldViolation,
    ForebayError,
    InsecureBindError,
    InternalError,
    InvalidArgumentError,
    LeaseError,
    NotFoundError,
    PermissionDeniedError,
    Resource,
    ResourceExhaustedError,
    ServiceError,
    SettingsError,
    TaskCrashedError,
    TracingUnavailableError,
    UnauthenticatedError,
    UnavailableError,
    UnimplementedError,
)
from forebay.runtime.filelease import FileLease
from forebay.runtime.lease import Lease, LeaseRecord, LeaseSettings
from forebay.runtime.logs import configure_logs
from forebay.runtime.revisions import ResourceResult
from forebay.runtime.secret import Secret
from forebay.runtime.tasks import Supervisor

if TYPE_CHECKING:
    from forebay.runtime.certificates import CertificateDirectory, CertificateFolder
    from forebay.runtime.channel import ChannelSettings, ClientChannel
    from forebay.runtime.grpcserver import GrpcSettings
    from forebay.runtime.host import DrainSettings, Host, HostSettings, run, serve
    from forebay.runtime.interceptor import DeadlineSettings
    from forebay.runtime.kubeapi import KubeApi, in_cluster
    from forebay.runtime.kubelease import KubeLease
    from forebay.runtime.service import Degradation, Service
    from forebay.runtime.status import describe, from_rpc_error

_LAZY_EXPORTS = {
    "CertificateDirectory": ".certificates",
    "CertificateFolder": ".certificates",
    "ChannelSettings": ".channel",
    "ClientChannel": ".channel",
    "DeadlineSettings": ".interceptor",
    "Degradation": ".service",
    "DrainSettings": ".host",
    "GrpcSettings": ".grpcserver",
    "Host": ".host",
    "HostSettings": ".host",
    "KubeApi": ".kubeapi",
    "KubeLease": ".kubelease",
    "Service": ".service",
    "describe": ".status",
    "from_rpc_error": ".status",
    "in_cluster": ".kubeapi",
    "run": ".host",
    "serve": ".host",
}

__all__ = [
    "AbortedError",
    "Address",
    "AddressError",
    "AlreadyExistsError",
    "Backoff",
    "BackoffSettings",
    "ByteBudget",
    "CertificateDirectory",
    "CertificateError",
    "CertificateFolder",
    "ChannelSettings",
    "ClientChannel",
    "Clock",
    "ConfigDocument",
    "DeadlineExceededError",
    "DeadlineSettings",
    "Degradation",
    "DrainSettings",
    "DrainTimeoutError",
    "FailedPreconditionError",
    "FieldViolation",
    "FileLease",
    "ForebayError",
    "GrpcSettings",
    "Host",
    "HostSettings",
    "InsecureBindError",
    "InternalError",
    "InvalidArgumentError",
    "KubeApi",
    "KubeLease",
    "Lease",
    "LeaseError",
    "LeaseRecord",
    "LeaseSettings",
    "NotFoundError",
    "PermissionDeniedError",
    "Resource",
    "ResourceExhaustedError",
    "ResourceResult",
    "Secret",
    "Service",
    "ServiceError",
    "SettingsError",
    "Supervisor",
    "SystemClock",
    "TaskCrashedError",
    "TracingUnavailableError",
    "UnauthenticatedError",
    "UnavailableError",
    "UnimplementedError",
    "configure_logs",
    "describe",
    "from_rpc_error",
    "in_cluster",
    "parse_address",
    "run",
    "serve",
]

if not TYPE_CHECKING:  # hidden from type checkers, so that they still report unknown names
    __getattr__ = lazy_exports(__name__, _LAZY_EXPORTS)
