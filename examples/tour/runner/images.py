"""Builds the two images, and brings them to the cluster's nodes."""

import re
import shlex
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory

from shell import TourError, output, run, run_and_read

from cluster import Context, platforms

# Not the version, so that the tour replaces no image that an installation uses.
TAG = "tour"
LOADERS = {
    "kind": "kind load image-archive {archive} --name {cluster}",
    "minikube": "minikube image load {archive} --profile {cluster}",
    "k3d": "k3d image import {archive} --cluster {cluster}",
}
# k3d only logs that an archive did not reach a node, and then reports success.
K3D_FAILURE = re.compile(r"failed to (?:import|copy) image.*", re.IGNORECASE)


@dataclass(frozen=True)
class Images:
    """The names of the images, with their tags."""

    service: str
    spark: str
    pull_policy: str = "IfNotPresent"

    def helm_options(self) -> str:
        """Return the options that make the chart use these images."""
        options = []
        for key, image in (("image", self.service), ("spark.image", self.spark)):
            repository, _, tag = image.rpartition(":")
            values = f"{key}.repository={repository},{key}.tag={tag},{key}.pullPolicy={self.pull_policy}"
            options += ["--set-string", values]
        return shlex.join(options)


def build_and_load(builder: str, registry: str, context: Context) -> Images:
    """Build the images. Push them if there is a registry, and otherwise load them with the cluster's own tool."""
    print("\n## Build the images\n")
    prefix = registry.rstrip("/") or "localhost"
    # A node may still have the image of an earlier tour.
    policy = "Always" if registry else "IfNotPresent"
    images = Images(f"{prefix}/forebay:{TAG}", f"{prefix}/forebay-spark:{TAG}", policy)
    variables = [f"BUILDER={builder}", f"IMAGE={images.service}", f"SPARK_IMAGE={images.spark}"]
    # The nodes may have another architecture than this machine.
    variables += [f"IMAGE_PLATFORM={platform}" for platform in platforms()]
    run(shlex.join(["make", "--no-print-directory", "image", "image-spark", *variables]))
    for image in (images.service, images.spark):
        if registry:
            run(f"{builder} push {shlex.quote(image)}")
        else:
            load(builder, image, context)
    return images


def load(builder: str, image: str, context: Context) -> None:
    # Each tool reads an archive, whichever builder has made it.
    with TemporaryDirectory() as directory:
        archive = shlex.quote(str(Path(directory, "image.tar")))
        if builder.endswith("buildah"):
            run(f"{builder} push {image} docker-archive:{archive}:{image}")
        else:
            run(f"{builder} save -o {archive} {image}")
        if context.tool == "minikube" and is_in_minikube(image, context):
            # The image of an earlier tour would hide a failure.
            run(shlex.join(["minikube", "image", "rm", image, "--profile", context.cluster]))
        printed = run_and_read(LOADERS[context.tool].format(archive=archive, cluster=shlex.quote(context.cluster)))
    remedy = "Check the free disk space of the nodes, and run `make tour` again."
    if context.tool == "k3d" and (failure := K3D_FAILURE.search(printed)):
        raise TourError(f"k3d did not import {image}: {failure[0].strip()}\n{remedy}")
    if context.tool == "minikube" and not is_in_minikube(image, context):
        raise TourError(f"minikube did not load {image}, although it reported no error\n{remedy}")


def is_in_minikube(image: str, context: Context) -> bool:
    return image in output("minikube", "image", "ls", "--profile", context.cluster).split()
