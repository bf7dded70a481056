"""The router service: routes messages between named threads across processes and domains, with flow control."""
