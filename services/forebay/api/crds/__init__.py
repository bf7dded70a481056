"""Generates Kubernetes CustomResourceDefinitions from the resource models. No I/O."""

from forebay.api.crds.definition import definition

__all__ = ["definition"]
