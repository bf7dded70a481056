"""Defines the command-line options of each Spark job.

The job's own parser, the `forebay spark` command and the arguments of a Compaction resource are all derived from these
definitions.
"""

from dataclasses import dataclass, replace
from enum import Enum, auto

INLINE_PREFIX = "base64:"
"""Prefix of an option value that contains a base64-encoded protobuf descriptor set, instead of a file's path."""


class Kind(Enum):
    """The type of an option's value, which determines how the job parses it. A `FLAG` takes no value."""

    FLAG = auto()
    TEXT = auto()
    INTEGER = auto()
    COUNT = auto()
    RATE = auto()
    SIZE = auto()
    DURATION = auto()
    DAY = auto()
    MOMENT = auto()
    TIME_ZONE = auto()
    PATH = auto()
    LOCATION = auto()
    COLUMNS = auto()
    DESCRIPTOR_SET = auto()
    PROPERTY = auto()
    STATUS_ADDRESS = auto()


@dataclass(frozen=True)
class Option:
    """The definition of one command-line option of a Spark job."""

    flag: str
    metavar: str
    summary: str
    kind: Kind = Kind.TEXT
    required: bool = False
    repeated: bool = False
    default: str = ""
    """The default value, as a user would write it on the command line."""
    choices: tuple[str, ...] = ()
    limits: tuple[str, str] | None = None
    """The shortest and the longest value that a duration option accepts."""
    attribute: str = ""
    """The option's attribute in the job's parsed arguments, if that differs from the flag's name."""
    alternatives: str = ""
    """The name of a group of mutually exclusive options that this option belongs to, or an empty string.

    If the group's options are required, exactly one of them must be given.
    """
    may_be_empty: bool = False
    """Whether `forebay spark` treats an empty value as an omitted option, instead of refusing it."""
    is_store: bool = False
    """Whether the option's value is the address of a Store.

    If so, `forebay spark` uses the same default address as the other `forebay` commands.
    """
    is_job_only: bool = False
    """Whether only the Spark job's own parser accepts the option, and the `forebay spark` command does not."""
    field: str = ""
    """The attribute of a Compaction's `spec.archive` that sets the option."""

    @property
    def name(self) -> str:
        """The option's name as a Python identifier."""
        return self.attribute or self.flag.removeprefix("--").replace("-", "_")

    @property
    def help(self) -> str:
        """The help text: the summary, followed by whether the option may be repeated, and its default."""
        repetition = " May be repeated." if self.repeated else ""
        return f"{self.summary}{repetition}{f' Default: {self.default}.' if self.default else ''}"


def _flag(flag: str, summary: str, field: str = "") -> Option:
    return Option(flag, "", summary, Kind.FLAG, field=field)


def _location(flag: str, summary: str) -> Option:
    return Option(flag, "URI", summary, Kind.LOCATION, required=True)


def _duration(flag: str, summary: str, shortest: str, longest: str) -> Option:
    option = Option(flag, "DURATION", summary, Kind.DURATION, limits=(shortest, longest))
    return replace(option, field=option.name)


_STORE = Option(
    "--store",
    "ADDRESS",
    "The Store's host:port, which every Spark machine must be able to reach.",
    required=True,
    is_store=True,
    may_be_empty=True,
)
_TLS = Option(
    "--tls", "DIR", "Directory with tls.crt, tls.key and ca.crt, at the same path on every machine.", Kind.PATH
)
_QUEUES = Option("--queue", "NAME", "An archived queue; all by default.", repeated=True)
_SCHEMA = (
    Option(
        "--schema",
        "COLUMNS",
        "Delta: columns read from bodies and topics, or computed with Spark SQL, e.g. "
        "'device STRING FROM $topic[1], watts INT FROM energy.power, kw DOUBLE AS watts / 1000'.",
        Kind.COLUMNS,
        field="body_schema",
    ),
    Option(
        "--source-time-zone",
        "ZONE",
        "Delta: zone of the times in bodies that have no offset. Default: the table's setting, or UTC.",
        Kind.TIME_ZONE,
        field="source_time_zone",
    ),
    Option(
        "--descriptor-set",
        "FILE",
        f"Delta: the FileDescriptorSet of protobuf bodies, from protoc or buf, or {INLINE_PREFIX}DATA. "
        "Default: the table's.",
        Kind.DESCRIPTOR_SET,
        field="protobuf.descriptor_set",
    ),
    Option(
        "--message",
        "NAME",
        "Delta: the full name of the bodies' message, e.g. shop.v1.Order.",
        field="protobuf.message",
    ),
    Option(
        "--message-depth",
        "LEVELS",
        "Delta: in a new table without --schema, store messages below this depth as JSON text. 4 to 8. Default: 8.",
        Kind.INTEGER,
        field="protobuf.message_depth",
    ),
)

CORES = Option("--cores", "NUMBER", "Number of cores to use. Default: all.", Kind.INTEGER, alternatives="place")
MASTER = Option(
    "--master",
    "URL",
    "Spark master, e.g. spark://host:7077. Its executors need Forebay. Default: run locally.",
    alternatives="place",
    may_be_empty=True,
)
CONF = Option("--conf", "KEY=VALUE", "A Spark property.", Kind.PROPERTY, repeated=True, may_be_empty=True)
COMMON_OPTIONS = (
    CORES,
    MASTER,
    CONF,
    Option("--figures", "FILE", "Also write the result line to this file.", Kind.PATH, is_job_only=True),
)
"""The options that every job has."""

JOB_OPTIONS: dict[str, tuple[Option, ...]] = {
    "archive": (
        replace(_STORE, summary=f"{_STORE.summary} Name each of several Stores, as in NAME=host:port.", repeated=True),
        Option(
            "--queue",
            "NAME",
            "A queue to archive from every Store, or STORE/QUEUE for a queue of one Store.",
            required=True,
            repeated=True,
            may_be_empty=True,
        ),
        _location("--output", "The archive. It is created if missing."),
        Option(
            "--max-rows-per-batch",
            "NUMBER",
            "Messages to commit at a time.",
            Kind.COUNT,
            default="1000000",
            field="max_rows_per_batch",
        ),
        Option(
            "--file-size",
            "SIZE",
            "Merge small files up to this size.",
            Kind.SIZE,
            default="128MiB",
            may_be_empty=True,
            field="file_size",
        ),
        Option(
            "--format",
            "",
            "Format of the archive. Default: that of the existing archive, or delta.",
            choices=("delta", "parquet"),
            field="table_format",
        ),
        *_SCHEMA,
        _duration(
            "--max-event-age",
            "Delta: partition an event by its time of receipt if it is older than this. Default: the "
            "table's setting, or 365d.",
            "1d",
            "36500d",
        ),
        _duration(
            "--max-event-lead",
            "Delta: partition an event by its time of receipt if it is further in the future than this. "
            "Default: the table's setting, or 1d.",
            "1d",
            "36500d",
        ),
        Option(
            "--event-time",
            "COLUMN",
            "Delta: the column to partition by. Default: the time of receipt.",
            field="event_time",
        ),
        _duration(
            "--retention",
            "Delta: time to keep replaced files for readers. Default: the table's setting, or 7d.",
            "1h",
            "3650d",
        ),
        Option(
            "--clear-gaps-until",
            "TIME",
            "Clear the gaps that were found up to this time.",
            Kind.MOMENT,
            is_job_only=True,
            field="clear_gaps_until",
        ),
        _duration("--interval", "Keep running, and commit at this interval, e.g. 30s.", "1s", "1d"),
        _flag(
            "--allow-data-loss",
            "Succeed even if messages are missing from the archive (a gap), and continue with a queue that "
            "was restored or created again.",
            "allow_data_loss",
        ),
        _flag(
            "--drop-bodies", "Delta: omit the raw bodies that fit the schema. They cannot be replayed.", "drop_bodies"
        ),
        _flag("--include-replays", "Also archive the messages that a replay has published.", "include_replays"),
        Option(
            "--status",
            "HOST:PORT",
            "Serve lag and last commit at /status and /metrics, without authentication. "
            "'-' prints the status after each round.",
            Kind.STATUS_ADDRESS,
        ),
        Option("--tls", "DIR", f"{_TLS.summary} NAME=DIR applies to one Store.", repeated=True),
    ),
    "preview": (
        Option("--store", "ADDRESS", "The Store's host:port."),
        Option("--queue", "NAME", "The queue to sample. With --input, the default is all queues."),
        Option("--input", "URI", "A Delta table to sample instead of a Store.", Kind.LOCATION),
        *_SCHEMA,
        Option("--sample", "NUMBER", "Messages to read, up to 32 MiB.", Kind.COUNT, default="1000"),
        Option("--rows", "NUMBER", "Number of rows, and of values that do not fit, to show.", Kind.COUNT, default="10"),
        _TLS,
    ),
    "backfill": (
        _location("--output", "The Delta table."),
        *_SCHEMA,
        Option("--column", "NAME", "A column to fill; by default those in --schema, or all.", repeated=True),
        _flag("--allow-nulls", "Replace a stored value with null if the row's body yields no value."),
        _flag("--revert", "Allow definitions that a later version of the schema has replaced."),
        _QUEUES,
        Option("--from", "DATE", "First partition to include.", Kind.DAY, attribute="since"),
        Option("--until", "DATE", "First partition to exclude.", Kind.DAY),
    ),
    "convert-archive": (_location("--output", "The Parquet archive."),),
    "gaps": (_location("--output", "The archive."), _flag("--clear", "Stop reporting the present gaps.")),
    "replay": (
        _STORE,
        _location("--input", "The archive."),
        _QUEUES,
        Option("--from", "TIME", "First date or time of receipt to include.", Kind.MOMENT, attribute="since"),
        Option("--until", "TIME", "First date or time of receipt to exclude.", Kind.MOMENT),
        Option("--where", "SQL", "A condition on the columns, e.g. 'priority > 0'."),
        Option(
            "--routing-key",
            "KEY",
            "Routing key to publish with. Default: each message's own.",
            attribute="address",
        ),
        Option("--to-exchange", "NAME", "Publish to this exchange."),
        Option("--to-queue", "NAME", "Publish only to this queue."),
        _flag("--all-queues", "Publish to every queue that is bound to a message's original routing key."),
        Option("--run-id", "ID", "Skip the messages that an earlier run with the same ID and selection has published."),
        Option("--rate", "NUMBER", "Maximum messages to publish per second. Default: no limit.", Kind.RATE),
        _TLS,
    ),
    "compact-spill": (
        Option("--max-age", "DURATION", "Drop articles older than this, e.g. 10d.", Kind.DURATION, may_be_empty=True),
        Option(
            "--max-bytes",
            "SIZE",
            "Limit each peer's backlog and deferred articles to this size each, dropping the oldest, e.g. 1GB.",
            Kind.SIZE,
            may_be_empty=True,
        ),
        _flag(
            "--keep-message-ids",
            "Keep the message IDs in an Outfeed's packed backlogs, for programs that read them with the Spark data "
            "source `forebay.spill`. The backlogs then shrink less.",
        ),
    ),
    "compact-outcomes": (
        _location("--to", "Parquet directory. New rows are merged into existing data."),
        Option(
            "--outcomes",
            "DIR",
            "The outcome log: `outcomes` in an Outfeed's data directory, on every machine.",
            Kind.PATH,
            required=True,
            alternatives="log",
            may_be_empty=True,
        ),
        Option(
            "--outfeed",
            "ADDRESS",
            "Instead of --outcomes: host:port of a running Outfeed.",
            required=True,
            alternatives="log",
            may_be_empty=True,
        ),
        _TLS,
    ),
    "feed-report": (
        _location("--outcomes", "Parquet directory written by `forebay spark outcomes`."),
        _location("--to", "The HTML file to write."),
        Option("--days", "NUMBER", "Days to cover, up to the newest data.", Kind.INTEGER, default="7"),
    ),
    "verify-messages": (
        Option("--data", "DIR", "A service's data directory, or a copy. It is not modified.", Kind.PATH, required=True),
    ),
}
"""The options that are specific to each Spark job, keyed by the job's name."""
