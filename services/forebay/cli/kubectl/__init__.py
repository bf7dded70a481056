"""The `kubectl forebay` plugin. It accesses the cluster only by running kubectl."""
