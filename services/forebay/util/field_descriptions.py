"""Decides whether the docstrings of the models' fields become their descriptions.

pydantic has to parse the source of each model for that. Generators and users' programs read descriptions, but no
command does. This module imports nothing, because many commands load neither pydantic nor a model.
"""

_is_wanted = True


def omit_descriptions() -> None:
    """Do without descriptions in this process, for a faster start. It has no effect once a model is imported."""
    global _is_wanted
    _is_wanted = False


def wants_descriptions() -> bool:
    """Return whether fields get descriptions in this process."""
    return _is_wanted
