"""The environment variable from which commands read the password of a StoreUser."""

PASSWORD = "FOREBAY_PASSWORD"  # noqa: S105 the name of a variable
