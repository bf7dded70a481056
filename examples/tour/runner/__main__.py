"""Runs docs/tour.md on the cluster of the current context, or removes what it created. Use `make tour`."""

import argparse
import re
import shlex
import sys
from pathlib import Path

import additions
import checks
import record
from images import Images, build_and_load
from page import Page
from shell import TourError, get

import cluster

ENGINES = {"SparkApplication": "With a Spark operator", "Job": "Without a Spark operator"}
"""The section of the page for each engine."""


def tour(options: argparse.Namespace) -> None:
    namespace = options.namespace
    checks.require(
        checks.programs("kubectl", "helm"),
        [] if options.images else checks.builder(options.builder),
    )
    context = cluster.current_context()
    with cluster.pinned(context):
        if record.exists(namespace):
            raise TourError(f"an earlier tour is still installed; remove it with `{clean_command(namespace)}`")
        with cluster.fresh_discovery():
            checks.require(
                [] if options.images or options.registry else checks.loader(context),
                [] if options.images else checks.one_platform(),
                checks.versions(),
                checks.storage_classes(checks.chart_values(options.values)),
                checks.capacity(),
                checks.other_installations(namespace),
            )
        engine = options.engine or choose_engine(namespace)
        confirm(context, f"Install Forebay in the namespace {namespace}", yes=options.yes)
        images = (
            Images(*options.images) if options.images else build_and_load(options.builder, options.registry, context)
        )
        try:
            install_and_follow(namespace, images, engine, options.values)
        except TourError as error:
            remedy = f"See `kubectl get pods -n {namespace}`. To start again, first run `{clean_command(namespace)}`."
            raise TourError(f"{error}\n{remedy}") from error
    print(f"The services keep running in the namespace {namespace}. Remove them with `{clean_command(namespace)}`.")


def choose_engine(namespace: str) -> str:
    if cluster.has_spark_operator(namespace):
        return "SparkApplication"
    print(f"No Spark operator watches the namespace {namespace}, so the tour uses `engine: Job`.")
    return "Job"


def install_and_follow(namespace: str, images: Images, engine: str, values: Path | None) -> None:
    crds = cluster.crds()
    helm_options = f"--hide-notes {images.helm_options()}"
    if values:
        helm_options += f" --values {shlex.quote(str(values))}"
    # The chart itself leaves CRDs alone only if no release owns them.
    if any("meta.helm.sh/release-name" in each["metadata"]["annotations"] for each in crds):
        helm_options += " --set crds.enabled=false"
    record.write(namespace, creates_crds=not crds)
    page = Page(namespace, helm_options)
    for heading in page.headings("Install the operator", "Clean up"):
        if heading == ENGINES[engine] or heading not in ENGINES.values():
            page.follow(heading)


def clean(options: argparse.Namespace) -> None:
    namespace = options.namespace
    checks.require(checks.programs("kubectl", "helm"))
    context = cluster.current_context()
    with cluster.pinned(context), cluster.fresh_discovery():
        has_crds = bool(cluster.crds())
        if not record.exists(namespace):
            print(f"`make tour` has installed nothing in the namespace {namespace} of {context.name}.")
            # The tour creates its namespace before the record, and may have been interrupted between the two.
            if record.created_namespace(namespace) and additions.is_empty(namespace, has_crds=has_crds):
                confirm(context, f"Delete the empty namespace {namespace}", yes=options.yes)
                Page(namespace).follow("Delete the namespace")
            return
        if has_crds and (added := additions.of_forebay(namespace)):
            raise TourError(f"the tour did not create {', '.join(sorted(added))} in {namespace}; delete that first")
        confirm(context, f"Delete the tour and its data in the namespace {namespace}", yes=options.yes)
        remove(namespace, has_crds=has_crds)


def remove(namespace: str, *, has_crds: bool) -> None:
    """Remove the record last, so that an interrupted cleanup can be repeated."""
    page = Page(namespace)
    page.follow("Uninstall the operator")
    if has_crds:
        page.follow("Delete the services")
    if has_crds and record.created_crds(namespace):
        if cluster.operator_settings() or get("forebay", "-A"):
            print("\nThe CRDs stay, because another installation uses them.")
        else:
            page.follow("Delete the CRDs")
    if not record.created_namespace(namespace):
        keep_namespace(namespace, "it")
    elif added := additions.of_other_programs(namespace):
        keep_namespace(namespace, ", ".join(sorted(added)))
    else:
        page.follow("Delete the namespace")


def keep_namespace(namespace: str, not_created: str) -> None:
    record.delete(namespace)
    print(f"\nThe namespace {namespace} stays, because the tour did not create {not_created}.")


def confirm(context: cluster.Context, action: str, *, yes: bool) -> None:
    """Ask before a change to a cluster that is not local."""
    if context.tool or yes:
        return
    print(f"The context {context.name} ({context.server}) is not a local cluster of kind, minikube or k3d.")
    print(f"{action}? [y/N] ", end="", flush=True)
    if sys.stdin.readline().strip().lower() not in ("y", "yes"):
        raise TourError("nothing was changed. To go on without this question, add ARGS=--yes")


def clean_command(namespace: str) -> str:
    return "make tour-clean" if namespace == "tour" else f"make tour-clean NAMESPACE={namespace}"


def namespace_name(text: str) -> str:
    if not re.fullmatch(r"[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?", text):
        raise argparse.ArgumentTypeError(f"{text!r} is not a valid name; use lower-case letters, digits and '-'")
    return text


def tagged_image(text: str) -> str:
    if not re.fullmatch(r"[\w.:/-]+:[\w.-]+", text):
        raise argparse.ArgumentTypeError(f"{text!r} is not a name with a tag, such as localhost/forebay:test")
    return text


def main() -> None:
    parser = argparse.ArgumentParser(prog="make tour", description=__doc__)
    parser.add_argument("--clean", action="store_true", help="remove what the tour created")
    parser.add_argument("--namespace", type=namespace_name, default="tour")
    parser.add_argument("--builder", default="", help="docker, podman or buildah")
    parser.add_argument("--registry", default="", help="push the images there, instead of loading them")
    parser.add_argument("--images", nargs=2, type=tagged_image, metavar=("IMAGE", "SPARK_IMAGE"), help="build nothing")
    parser.add_argument("--values", type=Path, metavar="FILE", help="a file with values for the chart")
    parser.add_argument("--engine", choices=ENGINES, help="use this engine, and look for no Spark operator")
    parser.add_argument("--yes", action="store_true", help="do not ask before changing a cluster that is not local")
    options = parser.parse_args()
    try:
        (clean if options.clean else tour)(options)
    except TourError as error:
        sys.stdout.flush()
        sys.exit(f"Error: {error}")
    except KeyboardInterrupt:
        sys.exit(f"\nInterrupted. `{clean_command(options.namespace)}` removes what the tour has installed.")


main()
