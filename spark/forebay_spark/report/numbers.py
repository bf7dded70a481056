"""Number formatting for the report."""

_STEPS = ("", "k", "M", "G", "T")
_LETTERS = "".join(_STEPS)


def format_short(number: float) -> str:
    """Abbreviate a number with an SI suffix: 950, 1.2k, 38M."""
    step = 0
    while number >= 999.5 and step < len(_STEPS) - 1:
        number /= 1000
        step += 1
    digits = f"{number:.1f}" if step and number < 9.95 else f"{number:.0f}"
    return digits.removesuffix(".0") + _STEPS[step]


def format_bytes(number: int) -> str:
    """Abbreviate a byte count: 950 B, 1.2 MB."""
    digits = format_short(number)
    return f"{digits.rstrip(_LETTERS)}\N{NO-BREAK SPACE}{digits[len(digits.rstrip(_LETTERS)) :]}B"


def format_exact(number: int) -> str:
    """Format all digits, in groups of three."""
    return f"{number:,}".replace(",", "\N{NARROW NO-BREAK SPACE}")


def format_percent(part: int, total: int) -> str:
    """Format a ratio as a percentage, or as a dash if the total is zero."""
    return f"{100 * part / total:.1f}\N{NO-BREAK SPACE}%" if total else "–"
