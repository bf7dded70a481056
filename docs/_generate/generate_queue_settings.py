"""Generate the table of queue arguments in docs/reference/amqp.md.

Usage: generate_queue_settings.py [--check]
"""

from pathlib import Path

from generated_page import main, with_table

from forebay.api.queue_settings import BY_ARGUMENT

PAGE = Path(__file__).parents[1] / "reference/amqp.md"


def page() -> str:
    """Return the page with the current table."""
    rows = []
    for name, setting in BY_ARGUMENT.items():
        field = f"`{setting.field}`"
        if setting.difference:
            field += f". {setting.difference}"
        rows.append([f"`{name}`", setting.value.describe(), setting.effect, field])
    return with_table(PAGE, Path(__file__), ["Argument", "Values", "Effect", "StoreQueue field"], rows)


if __name__ == "__main__":
    main(PAGE, page, Path(__file__), __doc__)
