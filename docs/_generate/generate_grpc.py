"""Generate docs/reference/grpc-api.md from the protos and their comments.

Usage: generate_grpc.py [--check]
"""

import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from tempfile import NamedTemporaryFile

from generated_page import main
from google.protobuf.descriptor_pb2 import (
    FileDescriptorProto,
    FileDescriptorSet,
    MethodDescriptorProto,
    ServiceDescriptorProto,
)

PROTOS = Path(__file__).parents[2] / "protos"
PAGE = Path(__file__).parents[1] / "reference/grpc-api.md"
LEGEND = re.compile(r'\n\n"Repeat" says.*(\n.+)*')
"""A paragraph that each proto needs, and that the introduction has once."""
LIMITS = re.compile(r"A call with a single response has a deadline .*? A request above (\d+ MiB) fails.*(\n.+)*")
"""Another such paragraph, of which only the size differs among the services."""
READ_ONLY = "Repeat: safe. Deadline: leaves nothing behind."
STREAMS = {(False, False): "", (False, True): "Responses", (True, False): "Requests", (True, True): "Both"}
"""What a method streams, by whether its client and its server do."""
INTRODUCTION = """\
# gRPC API

<!-- Generated from protos/ by `make docs`. Do not edit. -->

Any gRPC client can call Forebay. Generate stubs from the files in `protos/`, which document every message and field.
Each service serves its own API, `ConfigService` and the standard health service on one port.
[Other languages](../other-languages.md) has example programs.

| Resource | API | Default port | Start with |
|---|---|---|---|
| Store | [`StoreService`](#storeservice) | 7672 | `Send` to publish, and `Consume` to receive |
| Outfeed | [`OutfeedService`](#outfeedservice) | 7119 | `Offer` |
| Announcer | [`AnnouncerService`](#announcerservice) | 7969 | `Announce` |
| Router | [`RouterService`](#routerservice) | 7720 | `Send` or `Request` to send, and `Subscribe` to receive |
| ConduitNode | [`ConduitService`](#conduitservice) | 7449 | `Attach`, then `DeclarePublisher` or `DeclareSubscriber` |
| Shovel | [`ShovelService`](#shovelservice) | 7680 | `GetShovel` |

- **Security.** Without TLS, a service listens on loopback by default. With TLS, it requires a client certificate.
  A Store also takes [passwords](../store/users.md#grpc-clients). See
  [Security](../operations/security.md).
- **Errors** carry a `google.rpc.Status` in the `grpc-status-details-bin` trailer. `ErrorInfo` gives a stable reason,
  `BadRequest` the invalid fields, and `RetryInfo` the time to wait before a retry.
- **Retries.** In the tables, "Repeat" says whether a call can be made again when its outcome is unknown. "Deadline"
  says what remains after a deadline, a cancellation or a lost connection. A read-only call is safe to repeat, and
  leaves nothing behind.
- **Deadlines.** A call with a single response has a deadline of 30 s by default, and 300 s at most. Send keepalive
  pings every 20 s, or a stream may never notice a lost connection.
- **Message size.** Batches fit gRPC's default limit of 4 MiB. See
  [Messages over 4 MiB](../guarantees.md#messages-over-4-mib). A request above its service's limit fails with
  RESOURCE_EXHAUSTED and no error details: split it instead of repeating it.
- **Types.** A method's messages are named after it, as `SendRequest` and `SendResponse` are after `Send`.
"""


def page() -> str:
    """Return the page."""
    return "\n".join([INTRODUCTION, *(section for file in compile_protos() for section in sections(file))])


def compile_protos() -> list[FileDescriptorProto]:
    """Return the descriptors of all protos, with their comments."""
    with NamedTemporaryFile() as out:
        protoc = [sys.executable, "-m", "grpc_tools.protoc", f"-I{PROTOS}", "--include_source_info", f"-o{out.name}"]
        subprocess.run([*protoc, *map(str, PROTOS.rglob("*.proto"))], check=True)
        return sorted(FileDescriptorSet.FromString(Path(out.name).read_bytes()).file, key=lambda file: file.name)


def sections(file: FileDescriptorProto) -> Iterator[str]:
    """Yield one section for each service in a file."""
    comments = {tuple(each.path): each.leading_comments for each in file.source_code_info.location}
    for service_index, service in enumerate(file.service):
        path = (FileDescriptorProto.SERVICE_FIELD_NUMBER, service_index)
        description = "\n".join(line.removeprefix(" ") for line in comments[path].splitlines())
        description = LIMITS.sub(r"The limit for a request is \1.", LEGEND.sub("", description))
        lines = [f"## {service.name}\n", f"`{file.package}.{service.name}`, in `protos/{file.name}`.\n"]
        lines += [f"{description}\n", "| Method | Streams | Description |", "|---|---|---|"]
        for index, method in enumerate(service.method):
            streams = STREAMS[method.client_streaming, method.server_streaming]
            comment = one_line(comments[(*path, ServiceDescriptorProto.METHOD_FIELD_NUMBER, index)])
            text = comment.replace(READ_ONLY, "Read-only.") + unusual_types(method)
            lines.append(f"| `{method.name}` | {streams} | {text} |")
        yield "\n".join([*lines, ""])


def one_line(comment: str) -> str:
    """Return a comment on one line, without its directives to the linter."""
    return " ".join(word for line in comment.splitlines() if "buf:lint:" not in line for word in line.split())


def unusual_types(method: MethodDescriptorProto) -> str:
    """Return a sentence that names a method's message types, unless they are named after the method."""
    request, response = (name.rpartition(".")[2] for name in (method.input_type, method.output_type))
    if (request, response) == (f"{method.name}Request", f"{method.name}Response"):
        return ""
    return f" Its messages are `{request}` and `{response}`."


if __name__ == "__main__":
    main(PAGE, page, Path(__file__), __doc__)
