"""The temporary streams that one compaction task has written, as reported to the driver."""

import json
from collections import Counter
from dataclasses import dataclass, field
from typing import Any

from pyspark.sql.datasource import WriterCommitMessage

from forebay.spill import Kind
from forebay.spill.compaction import Output
from forebay_spark.compaction.stats import CompactionStats


@dataclass
class StagedStreams(WriterCommitMessage):
    """Temporary streams and their entry counts."""

    outputs: list[Output] = field(default_factory=list)
    """Streams of kept entries."""
    dropped: list[Output] = field(default_factory=list)
    """Streams of entries whose articles must be released."""
    drop_counts: Counter[str] = field(default_factory=Counter)
    """Number of dropped entries by reason, including those that need no release."""
    corrupt: int = 0
    """Number of corrupt entries that were kept."""

    @property
    def stats(self) -> CompactionStats:
        """The output side of the compaction statistics."""
        return CompactionStats(
            entries_out=sum(output.entries for output in self.outputs),
            bytes_out=sum(output.bytes for output in self.outputs),
            corrupt=self.corrupt,
            dropped=self.drop_counts,
            streams_out=len(self.outputs),
        )

    def text(self) -> str:
        """Serialize to JSON."""
        outputs, dropped = ([_fields(output) for output in each] for each in (self.outputs, self.dropped))
        return json.dumps({"outputs": outputs, "dropped": dropped, "gone": self.drop_counts, "corrupt": self.corrupt})

    @classmethod
    def parse(cls, text: str) -> "StagedStreams":
        """Parse the output of `text`."""
        fields = json.loads(text)
        outputs, dropped = ([_output(output) for output in fields[name]] for name in ("outputs", "dropped"))
        return cls(outputs, dropped, Counter(fields["gone"]), fields["corrupt"])


def _fields(output: Output) -> dict[str, Any]:
    return output._asdict() | {"last": output.last.decode()}


def _output(fields: dict[str, Any]) -> Output:
    return Output(**fields | {"kind": Kind(fields["kind"]), "last": fields["last"].encode()})
