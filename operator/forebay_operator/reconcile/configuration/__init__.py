"""Assembles the configuration of a service, and publishes it to the pods.

Read `config_sources` first, and then `config_publisher`. Terms:

- Composition: the manifests and Secret values that make up a service's configuration.
- Stated configuration: the one that the resources and Secrets describe now.
- Stored configuration: the one that was last written to the service's Secret, with a revision number.
- Part: a section of a Store's configuration that is sent to a pod only if the pod lacks it.
- Piece: a chunk of a part's data, stored under one key of a Secret.
- Index: the list of the parts of a stored configuration.
- Login: the name of a user, of its certificate or of one of its devices.
- Fleet: a StoreUser that has `devices`.
"""
