"""The meaning of a service's `spec.access`: principals, method globs, roles and reserved words. No I/O."""
