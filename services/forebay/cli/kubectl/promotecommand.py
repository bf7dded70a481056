"""`kubectl forebay promote`."""

from functools import partial
from typing import Annotated

import typer

from forebay.cli.errors import InputError
from forebay.cli.kubectl.options import ClientOption, ContextOption, KubeconfigOption, NamespaceOption
from forebay.cli.options import Output, OutputOption
from forebay.cli.store.commands import AcceptDataLossOption


def promote(
    store: Annotated[str, typer.Argument(metavar="STORE", help="The Store, e.g. main or store/main.")],
    pod: Annotated[str, typer.Argument(metavar="POD", help="The pod to promote, e.g. main-store-1.")],
    accept_data_loss: AcceptDataLossOption = False,
    client: ClientOption = "kubectl",
    namespace: NamespaceOption = "",
    context: ContextOption = "",
    kubeconfig: KubeconfigOption = "",
    output: OutputOption = Output.TABLE,
) -> None:
    """Make a pod the primary of a Store that cannot elect one safely. By default, only show what that may lose."""
    from forebay.api.v1alpha1 import Store
    from forebay.cli.kubectl.calls import call, line_to, main_name
    from forebay.cli.kubectl.cluster import the_service
    from forebay.cli.kubectl.program import Kubectl
    from forebay.cli.store import promote as promoting

    kubectl = Kubectl(namespace, context, kubeconfig)
    found = the_service(kubectl, store if "/" in store else f"store/{store}")
    if not (isinstance(found, Store) and found.spec.mirrors):
        raise InputError(f"{store} is not a Store with mirrors", "Only such a Store has a primary.")
    pods = [f"{main_name(found)}-{ordinal}" for ordinal in range(found.spec.mirrors + 1)]
    if pod not in pods:
        raise InputError(f"{pod} is not a pod of {store}", f"Specify one of {', '.join(pods)}.")
    line = line_to(kubectl, found.metadata.name, client, Store, pod)
    call(line, partial(promoting.promote, accept_data_loss, output=output))
