"""The Kubernetes operator, which turns Forebay's custom resources into running services."""
