"""Controls whether pydantic uses the docstrings of model fields as their descriptions.

To do that, pydantic has to parse each model's source, which is slow. The generators of documentation and schemas need
the descriptions, and so may users' programs, but Forebay's commands do not. This module imports nothing, because many
commands load neither pydantic nor a model.
"""

_is_wanted = True


def omit_descriptions() -> None:
    """Stop pydantic from reading the models' field docstrings in this process, which speeds up the start.

    It has no effect once a model is imported.
    """
    global _is_wanted
    _is_wanted = False


def wants_descriptions() -> bool:
    """Return whether pydantic should use the docstrings of model fields as their descriptions in this process."""
    return _is_wanted
