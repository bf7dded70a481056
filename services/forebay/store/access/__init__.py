"""The users of a Store: logins and permissions.

Begin with `principal`, then read `user` and `authenticator`. Terms:

- principal: the identity whose permissions apply to an operation.
- fleet: the devices that log in as one user, with a password file or with certificates from one CA.
- pattern: a regular expression in a permission. Filters are MQTT topic filters.
"""
