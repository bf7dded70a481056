"""Counts the messages that a migration's source broker holds outside of its queues, and that cannot be moved."""

from forebay.common.qualified_names import qualify
from forebay.migration.counts import QueueCounts
from forebay.migration.rabbitmq.management import ManagementApi
from forebay.migration.rabbitmq.survey import Survey
from forebay.store.queueing.dead_letters.failed_jobs import LABEL
from forebay.store.queueing.publishing.topology import DELAYED as DELAYED_QUEUE

NOT_DUE = "they are delayed, and may be for any virtual host: use --follow until they are due"
SET_ASIDE = "they are dead letters that were set aside: use `forebay store resend` or `purge`"
FAILED = "they have failed: use `forebay store replay --failed` or `purge --failed`"
IN_EXCHANGE = "the exchange delays them: use --follow until they are due"
NOT_COUNTED = "RabbitMQ cannot count what the exchange delays: use --follow until all are due, and delete the exchange"


async def in_internal_queues(store: ManagementApi, survey: Survey) -> list[QueueCounts]:
    """Return the counts of a Store's delayed messages, failed jobs and undeliverable dead letters, if selected."""
    found = []
    for queue in await store.internal_queues():
        is_delayed, owner = queue.name == DELAYED_QUEUE, queue.name.removesuffix(LABEL)
        # The delayed messages of all virtual hosts are in one queue.
        is_selected = survey.selection.includes(owner) or (is_delayed and not survey.selection.patterns)
        if queue.messages and is_selected:
            problem = NOT_DUE if is_delayed else SET_ASIDE if owner == queue.name else FAILED
            found.append(QueueCounts(queue.name, queue.messages, left=queue.messages, problem=problem))
    return found


async def in_delayed_exchanges(rabbitmq: ManagementApi, survey: Survey) -> list[QueueCounts]:
    """Return the counts of RabbitMQ's delayed exchanges that may hold messages for the selected queues."""
    bindings = (binding for name in survey.counts for binding in survey.routes.bindings_to(name))
    sources = {qualify(binding.vhost, binding.source) for binding in bindings}
    found = []
    for exchange in await rabbitmq.exchanges():
        name = qualify(exchange.vhost, exchange.name)
        if exchange.type != "x-delayed-message" or not (name in sources or survey.selection.includes(name)):
            continue
        count = exchange.messages_delayed
        # Each node of a cluster counts only the messages that were published to it.
        if count is None or await rabbitmq.is_cluster():
            found.append(QueueCounts(f"exchange {name}", is_counted=False, problem=NOT_COUNTED))
        elif count:
            found.append(QueueCounts(f"exchange {name}", count, left=count, problem=IN_EXCHANGE))
    return found
