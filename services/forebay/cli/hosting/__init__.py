"""Commands that run services in this process: `up` and `serve`."""
