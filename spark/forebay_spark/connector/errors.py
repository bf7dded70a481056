"""Exceptions of the `forebay.store` data source. Users see them wrapped in Spark's own exceptions."""

from forebay_spark.errors import JobError


class DataLossError(JobError):
    """Messages were removed from a queue before they were read."""

    def __str__(self) -> str:
        remedy = "set the option failOnDataLoss to false, or run archive with --allow-data-loss"
        return f"{super().__str__()}. To continue without them, {remedy}"


class RowError(JobError, ValueError):
    """A row cannot be published."""
