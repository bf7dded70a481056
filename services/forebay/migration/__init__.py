"""Converts the configuration of the systems that Forebay replaces, and moves the messages of brokers into a Store.

Each system has its own subpackage or module: `inn`, `mosquitto`, `rabbitmq` and `retracker`. `merging` writes a
broker's manifests to a directory. Terms:

- import: the conversion of a system's configuration to manifests.
- note: a report of a setting that an import has dropped or changed.
- move: the transfer of messages from one broker, the source, to another, the target.
- qualified name: a queue's or exchange's name, prefixed with its virtual host unless that is `/`.
"""
