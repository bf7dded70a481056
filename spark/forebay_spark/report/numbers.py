"""Numbers as people read them."""

_STEPS = ("", "k", "M", "G", "T")
_LETTERS = "".join(_STEPS)


def format_short(number: float) -> str:
    """At most four characters of digits, and a letter for a power of thousand: 950, 1.2k, 38M."""
    step = 0
    while number >= 999.5 and step < len(_STEPS) - 1:
        number /= 1000
        step += 1
    digits = f"{number:.1f}" if step and number < 9.95 else f"{number:.0f}"
    return digits.removesuffix(".0") + _STEPS[step]


def format_bytes(number: int) -> str:
    """A number of octets."""
    digits = format_short(number)
    return f"{digits.rstrip(_LETTERS)}\N{NO-BREAK SPACE}{digits[len(digits.rstrip(_LETTERS)) :]}B"


def format_exact(number: int) -> str:
    """All digits, in groups of three."""
    return f"{number:,}".replace(",", "\N{NARROW NO-BREAK SPACE}")


def format_percent(part: int, total: int) -> str:
    """A part of a whole, in percent; a dash of nothing."""
    return f"{100 * part / total:.1f}\N{NO-BREAK SPACE}%" if total else "–"
