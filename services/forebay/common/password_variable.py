"""The environment variables from which commands read the login of a StoreUser."""

USERNAME = "FOREBAY_USERNAME"
PASSWORD = "FOREBAY_PASSWORD"  # noqa: S105 the name of a variable
