"""Options and arguments shared by several commands."""

from collections.abc import Callable
from functools import wraps
from inspect import Parameter, Signature, signature
from typing import Annotated, Any

import typer

from forebay.cli.kubectl.kubectl import Kubectl

NamespaceOption = Annotated[
    str, typer.Option("--namespace", "-n", metavar="NAME", help="Namespace. Default: the context's namespace.")
]
ContextOption = Annotated[
    str, typer.Option("--context", metavar="NAME", help="Kubeconfig context. Default: the current context.")
]
KubeconfigOption = Annotated[
    str, typer.Option("--kubeconfig", metavar="FILE", help="Kubeconfig file. Default: the one kubectl uses.")
]
AllNamespacesOption = Annotated[bool, typer.Option("--all-namespaces", "-A", help="Include all namespaces.")]
ServiceArgument = Annotated[
    str, typer.Argument(metavar="[KIND/]NAME", help="Name of a service, or kind and name, e.g. store/main.")
]
ClientOption = Annotated[
    str, typer.Option("--client", metavar="NAME", help="Authenticate as this client, or StoreUser of a shared Store.")
]
PodOption = Annotated[
    str, typer.Option("--pod", metavar="NAME", help="Pod to call. Default: the primary, or else the first pod.")
]

_CLUSTER_OPTIONS = {"namespace": NamespaceOption, "context": ContextOption, "kubeconfig": KubeconfigOption}


def cluster_options(command: Callable[..., None]) -> Callable[..., None]:
    """Decorate a command to take --namespace, --context and --kubeconfig in place of its parameter `kubectl`.

    The command receives a `Kubectl` that is built from these options.
    """

    @wraps(command)
    def run(*, namespace: str, context: str, kubeconfig: str, **arguments: Any) -> None:
        command(kubectl=Kubectl(namespace, context, kubeconfig), **arguments)

    parameters = []
    for param in signature(command).parameters.values():
        if param.name == "kubectl":
            parameters += [
                param.replace(name=name, annotation=option, default="") for name, option in _CLUSTER_OPTIONS.items()
            ]
        else:
            parameters.append(param)
    set_parameters(run, parameters)
    return run


def set_parameters(command: Callable[..., None], parameters: list[Parameter]) -> None:
    """Declare the parameters from which Typer builds a command's arguments and options."""
    vars(command)["__signature__"] = Signature(parameters)
    command.__annotations__ = {param.name: param.annotation for param in parameters}
