"""The form fields with which the actions of a queue select messages."""

from forebay.client.store.selector import REASONS, Selector
from forebay.console.forms import Field, Form, input_text
from forebay.console.source import ConsoleError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.store.failures import MAX_NAME_BYTES, OTHER_ERRORS, clip

ANY = "any"
MESSAGE_ID = Field("id", "Message ID")
AT = Field("at", "At position")
ROUTING_KEY = Field("key", "Routing key", "Or a dead letter's former one.")
HEADER = Field("header", "Header", "name: value")
REASON = Field("reason", "Dead-letter reason", choices=(ANY, *REASONS))
ERROR = Field("error", "Error contains")
MESSAGES, FAILED_JOBS = "messages", "failed jobs"
AMONG = Field("among", "Among", "A queue keeps its failed jobs apart.", choices=(MESSAGES, FAILED_JOBS))
TRACE_FIELDS = (MESSAGE_ID, AT, ROUTING_KEY, HEADER, REASON, ERROR)
SELECTOR_FIELDS = (AMONG, *TRACE_FIELDS)
_UNSELECTIVE = {REASON.name: ANY, AMONG.name: MESSAGES}


def selector_values(form: Form) -> dict[str, str]:
    """Return the values of the fields that select something, by field name."""
    values = {field.name: form.text(field) for field in SELECTOR_FIELDS}
    return {name: text for name, text in values.items() if text not in ("", _UNSELECTIVE.get(name))}


def read_selector(form: Form) -> Selector | None:
    """Return the selector that was entered, or None if all of its fields are empty."""
    if not (values := selector_values(form)):
        return None
    return Selector(
        message_id=form.name(MESSAGE_ID) if MESSAGE_ID.name in values else None,
        position=form.integer(AT, 0, 0, 2**64 - 1) if AT.name in values else None,
        routing_key=form.name(ROUTING_KEY) if ROUTING_KEY.name in values else None,
        headers=form.pairs(HEADER) or None,
        reason=values.get(REASON.name),
        error=_error_text(form) if ERROR.name in values else None,
        failed=AMONG.name in values,
    )


def _error_text(form: Form) -> str:
    """Return as much of the entered error as a selector takes. An error may itself begin with a quote."""
    try:
        text = form.name(ERROR)
    except ConsoleError:
        text = form.text(ERROR)
    return clip(text, MAX_NAME_BYTES)


def among(*, failed: bool) -> dict[str, str]:
    """Return the field values that select among a queue's failed jobs, or else among its messages."""
    return {AMONG.name: FAILED_JOBS} if failed else {}


def values_for_error(group: pb.ErrorGroup) -> dict[str, str]:
    """Return the field values that select the messages with an error. They are empty if no selector can."""
    if group.error == OTHER_ERRORS:
        return {}
    values = among(failed=group.failed)
    if group.error:
        return values | {ERROR.name: input_text(clip(group.error, MAX_NAME_BYTES))}
    return values | next(({REASON.name: name} for name, reason in REASONS.items() if reason == group.reason), {})
