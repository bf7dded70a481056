"""The Kubernetes operator, which turns Forebay's custom resources into running services."""

from forebay.util.mixed_installation import report_mixed_installation

report_mixed_installation()
