"""A Mosquitto configuration to import, and the files that an import leaves."""

MOSQUITTO = "listener 1883\nallow_anonymous true\nmessage_size_limit 1000\nmax_connections 5\n"


def contents(directory):
    return {file.name: file.read_text() for file in directory.iterdir()}
