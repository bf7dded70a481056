"""Tracks what fraction of a queue's recently archived messages do not fit the table's schema."""

from forebay.api.jobs.table_schema import misfit_percent

WINDOW_ROWS = 1000


class MisfitShare:
    """Tracks the percentage of recently archived messages whose bodies do not fit the table's schema.

    It covers about the last `WINDOW_ROWS` messages, or the whole latest batch if that is larger.
    """

    def __init__(self) -> None:
        self._rows = 0
        self._misfits = 0.0
        self.percent: int | None = None

    def add(self, rows: int, misfits: int) -> None:
        """Count a committed batch of `rows` messages, of which `misfits` do not fit the schema."""
        if rows:
            kept = min(self._rows, max(WINDOW_ROWS - rows, 0))
            self._misfits = self._misfits * kept / max(self._rows, 1) + misfits
            self._rows = kept + rows
            self.percent = misfit_percent(self._rows, self._misfits)
