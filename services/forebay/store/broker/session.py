"""Performs one client's broker operations, such as declaring a queue, and checks its permissions.

Queue and exchange names include their virtual host.
"""

import re
import secrets
from collections.abc import Callable, Iterable
from dataclasses import replace
from functools import partial
from urllib.parse import quote

from forebay.common.cancellation import shielded
from forebay.common.errors import FailedPreconditionError, NotFoundError, PermissionDeniedError
from forebay.common.qualified_names import SEPARATOR, qualify, split
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.monitoring.audit import record_action
from forebay.store.access.principal import Permission, Principal
from forebay.store.broker import arguments
from forebay.store.broker.arguments import describe
from forebay.store.broker.broker import Broker
from forebay.store.broker.declared_queues import REFUSED_QUEUE, DeclaredQueue
from forebay.store.broker.queue import Queue
from forebay.store.broker.records import Forwarding
from forebay.store.queueing.dead_letters.set_aside import KEPT, SET_ASIDE, is_set_aside_queue
from forebay.store.queueing.publishing import delayed_routes
from forebay.store.queueing.publishing.batch_routing import DELAYED
from forebay.store.queueing.publishing.topology import Binding, ExchangeSpec
from forebay.store.queueing.selection.deletion import checked_matcher
from forebay.store.queueing.selection.matching import Visibility

CONFIGURE, WRITE, READ = Permission.CONFIGURE, Permission.WRITE, Permission.READ
RESERVED = "amq."
SET_ASIDE_CONTENTS = "dead letters that are set aside"


class Session:
    """Performs one client's broker operations, such as declaring queues, and checks its permissions.

    A session stands for a connection or a gRPC call. Methods raise `ServiceError`s, which each protocol translates.
    """

    __slots__ = ("_certificate", "_owned", "_peer", "broker", "principal")

    def __init__(self, broker: Broker, principal: Principal, peer: str = "", certificate: str = "") -> None:
        """Create a session. `peer` (the client's address) and `certificate` (its name) identify it in the log."""
        self._peer = peer
        self._certificate = certificate
        self.broker = broker
        self.principal = principal
        self._owned: set[DeclaredQueue] = set()

    def close(self) -> None:
        """Delete the session's exclusive queues."""
        for queue in list(self._owned):
            self.broker.queues.delete(queue, "exclusive")

    def record(self, action: str, **facts: object) -> None:
        """Log a destructive action of this client."""
        record_action(action, self.principal.name or self._certificate, self._peer, **facts)

    def check(self, permission: Permission, kind: str, name: str) -> None:
        """Raise `PermissionDeniedError` unless the client has a permission."""
        if self.principal.restricted and not self.principal.may(permission, _permission_name(name)):
            local = split(_permission_name(name))[1]
            remedy = f"add ^{re.escape(local)}$ to the StoreUser's permissions[].{permission}"
            # A grant cannot name a built-in exchange, and restricts amq.topic only by its routing keys.
            grant = "" if local == "amq.topic" else "'*' in names" if local.startswith("amq.") else "it"
            raise self._denied(permission, describe(kind, _permission_name(name)), remedy, grant)

    def _denied(self, permission: Permission, subject: str, remedy: str, grant: str = "") -> PermissionDeniedError:
        """Return the error for a missing permission. `grant` is what the grant of another namespace must list."""
        if grant and self.principal.team:
            remedy += f"; the Store's spec.grants for {self.principal.team} must list {grant}"
        problem = f"user '{self.principal.name}' has no {permission} access to {subject}: {remedy}"
        return PermissionDeniedError(problem, reason="ACCESS_DENIED")

    def check_topic(self, permission: Permission, exchange: ExchangeSpec, key: str) -> None:
        """Raise `PermissionDeniedError` unless the client's topic permissions allow the routing key `key`.

        Only keys for topic exchanges are checked.
        """
        if exchange.type == "topic" and not self.principal.may_use_topic(permission, exchange.name, key):
            field = "mqtt" if self.principal.has_filters(exchange.name) else f"topics[].{permission}"
            subject = f"the topic '{key:.255}' of {describe('exchange', exchange.name)}"
            raise self._denied(permission, subject, f"allow it in the StoreUser's permissions[].{field}", "it")

    def _check_forwarding(self, exchange: str) -> None:
        """Raise `PermissionDeniedError` if forwarding to an exchange would bypass the client's topic permissions."""
        if not self.principal.may_forward_to(exchange):
            remedy = "remove that exchange's restrictions from the StoreUser's permissions[].topics and mqtt"
            raise self._denied(WRITE, f"all topics of {describe('exchange', exchange)}", remedy, "'*' in names")

    def check_publish(self, exchange: str, key: str) -> ExchangeSpec:
        """Return an exchange, if the client may publish to it with a routing key."""
        self.check(WRITE, "exchange", exchange)
        spec = self.broker.exchanges.get(exchange)
        if spec.internal:
            raise PermissionDeniedError(f"{describe('exchange', exchange)} is internal: publish to one bound to it")
        self.check_topic(WRITE, spec, key)
        return spec

    def check_user_id(self, user_id: str | None) -> None:
        """Raise `PermissionDeniedError` if a message's `user_id` names a user other than the one logged in.

        A client that may impersonate other users is exempt.
        """
        if user_id not in (None, self.principal.name) and not self.principal.may_impersonate:
            raise PermissionDeniedError(f"user_id is '{user_id}', but the login is '{self.principal.name}': omit it")

    def check_migration(self, queue: str) -> None:
        """Raise `ServiceError` unless the client may migrate messages into a queue.

        Such messages can state any sender, route and dead-letter history.
        """
        if not self.principal.may_administer(split(queue)[0]):
            problem = f"user '{self.principal.name}' may not move messages into {describe('queue', queue)}"
            remedy = "give the StoreUser the tag administrator, and permissions in that vhost"
            raise PermissionDeniedError(f"{problem}: {remedy}", reason="ACCESS_DENIED")
        self.queue(queue, WRITE)

    @property
    def can_delay(self) -> bool:
        """Whether the internal queue for delayed messages exists. If not, await `prepare_delay` first."""
        return self.broker.delayed.process is not None

    async def prepare_delay(self) -> None:
        """Create the queue in which delayed messages wait, unless it exists."""
        if not self.can_delay:
            await shielded(self.broker.delayed.open())

    def publisher_name(self, name: str) -> str:
        """Return the publisher name under which this client's messages are deduplicated.

        For a user with restricted permissions, `name` is prefixed with the user's name. Otherwise one user could
        publish under another's name, and cause that user's messages to be dropped as duplicates.
        """
        return f"{quote(self.principal.name, safe='')}/{name}" if name and self.principal.restricted else name

    # Queues
    def queue(self, name: str, permission: Permission | None = READ) -> Queue:
        """Return a queue that the client may use."""
        if permission:
            self.check(permission, "queue", name)
        if permission is READ:
            self._guard_refused(name)
        declared = self.broker.queues.by_name.get(name)
        if declared and declared.owned is not None and declared.owned is not self._owned:
            raise _locked(name, "another connection owns it, so use another name")
        return self.broker.queue(name)

    def claimable(self, name: str) -> Queue:
        """Return a queue after checking that the client may take or end an exclusive claim on it.

        A claim makes one reader the queue's only consumer. If another user holds the claim, the client also needs the
        configure permission.
        """
        queue = self.queue(name)
        if queue.claiming_user not in (None, self.principal.name) and not self.principal.may(CONFIGURE, name):
            subject = f"{describe('queue', name)}, which another user has claimed"
            raise self._denied(CONFIGURE, subject, "match it in the StoreUser's permissions[].configure", "it")
        return queue

    def forwarding_source(self, name: str) -> Queue:
        """Return a queue for a consumer that moves its messages elsewhere, as a replay does.

        Only such a consumer may read the dead letters that are set aside.
        """
        return self._set_aside_queue(name) if is_set_aside_queue(name) else self.queue(name)

    def inspect(self, name: str) -> Queue:
        """Return a queue to inspect, which may be the queue of dead letters that no target accepted.

        Unrestricted clients also get exclusive queues and the queue of delayed messages.
        """
        if is_set_aside_queue(name):
            return self._set_aside_queue(name)
        if split(name)[1] == DELAYED and not self.broker.has_queue(name):
            return self._delayed_queue(name)
        return self.queue(name) if self.principal.restricted else self.broker.queue(name)

    def searchable(
        self, name: str, *, failed: bool, needs: Callable[[Iterable[bool]], bool] = any
    ) -> tuple[Queue | None, Visibility]:
        """Return the queue in which to search, or None if it has never had a message, and which messages to look at.

        With `failed`, it is the queue of the failed jobs of `name`. All virtual hosts share the delayed messages, and a
        StoreUser gets those for which it may read `any` or `all` of the target queues, as `needs` says.
        """
        host, local = split(name)
        if is_set_aside_queue(name):
            self._require_full_access(name, SET_ASIDE_CONTENTS)
            return None if failed else self.broker.set_aside.by_name.get(name), None
        if local != DELAYED or self.broker.has_queue(name):
            return self.inspect(name).failed if failed else self.inspect(name), None

        def is_visible(message: pb.Message) -> bool:
            if split(message.exchange)[0] != host:
                return False
            if not self.principal.restricted:
                return True
            targets = delayed_routes.destinations(self.broker.topology, message)
            return bool(targets) and needs(
                self.broker.has_queue(queue) and self.principal.may(READ, queue) for queue in targets
            )

        sees_all = name == DELAYED and not self.principal.restricted
        return None if failed else self.broker.delayed.process, None if sees_all else is_visible

    def _delayed_queue(self, name: str) -> Queue:
        shared = f"all virtual hosts share the queue {DELAYED}"
        if self.principal.restricted:
            problem = f"user '{self.principal.name}' may only browse and delete its delayed messages, because {shared}"
            remedy = "select the messages, or call without a StoreUser's login, in the virtual host /"
            raise PermissionDeniedError(f"{problem}: {remedy}", reason="ACCESS_DENIED")
        if name != DELAYED:
            raise NotFoundError(
                f"queue {name:.600} does not exist, because {shared}: select messages, or use the virtual host /"
            )
        if not self.broker.delayed.process:
            raise NotFoundError(f"queue {DELAYED} does not exist yet: it is created for the first delayed message")
        return self.broker.delayed.process

    def _guard_refused(self, queue: str) -> None:
        """Require full access to the queue of refused MQTT messages, which come from any device and have any topic."""
        if self.principal.restricted and split(queue)[1] == REFUSED_QUEUE:
            self._require_full_access(queue, "refused MQTT messages")

    def _require_full_access(self, queue: str, contents: str) -> None:
        if not self.principal.has_full_access(split(queue)[0]):
            problem = f"user '{self.principal.name}' has no access to {contents}"
            remedy = "give it the tag administrator, and read and write on everything in that vhost"
            raise PermissionDeniedError(f"{problem}: {remedy}", reason="ACCESS_DENIED")

    def _set_aside_queue(self, name: str) -> Queue:
        self._require_full_access(name, SET_ASIDE_CONTENTS)  # They come from any queue, and go to any.
        if name not in self.broker.set_aside.by_name:
            remedy = "see `forebay store queues`; outside the virtual host /, write HOST::NAME"
            raise NotFoundError(f"no dead letter has been set aside in {name:.600}: {remedy}")
        return self.broker.set_aside.by_name[name]

    async def resend(self, name: str, source: str, count: int) -> pb.ResendResponse:
        """Resend messages from `name`, a queue of dead letters that no target accepted; see `Broker.resend`.

        A `source` that names no virtual host is in the virtual host of `name`.
        """
        if not is_set_aside_queue(name):
            raise arguments.invalid("queue", name, f"{SET_ASIDE} or {KEPT}; for another queue, use `store replay`")
        self._set_aside_queue(name)
        if source and SEPARATOR not in source:
            source = qualify(split(name)[0], source)
        response = await self.broker.resend(name, source, count)
        if response.resent:
            self.record("dead letters resent", queue=name, messages=response.resent)
        return response

    async def replay_failed(self, request: pb.ReplayFailedRequest) -> pb.ReplayFailedResponse:
        """Move failed jobs back into their queue, and log that."""
        self.queue(request.queue)

        async def replay_and_record() -> pb.ReplayFailedResponse:
            response = await self.broker.replay_failed(request)
            if response.replayed:
                self.record("failed jobs replayed", queue=request.queue, messages=response.replayed)
            return response

        return await shielded(replay_and_record())

    async def declare_queue(self, declaration: pb.QueueDeclaration) -> Queue:
        """Create a queue, or check that the existing one is equivalent. An empty name is replaced by a random one."""
        host, local = self._split(declaration.name)
        declaration.name = name = qualify(host, local or f"{RESERVED}gen-{secrets.token_urlsafe(16)}")
        self.check(CONFIGURE, "queue", name)
        queues = self.broker.queues
        await queues.idle(name)
        if not declaration.HasField("durable"):
            is_temporary = declaration.exclusive or declaration.auto_delete
            exists = self.broker.has_queue(name)
            declaration.durable = self.broker.queue(name).spec.durable if exists else not is_temporary
        if self.broker.has_queue(name):
            await self._redeclare(declaration)
            if route := _dead_letter_route(declaration):
                self.broker.route_owners.repeated(route, self.principal)
        else:
            _check_not_reserved("queue", local)
            self._check_dead_letters(declaration)
            arguments.check_ordering_key(declaration)
            if arguments.asks_for_rabbitmq_rules(declaration):
                declaration.ClearField("rules")
            queues.add_defaults(declaration)
            await self._create_queue(declaration)
        if problem := arguments.describe_ignored(declaration):
            self.broker.ignored_arguments.warn((host, problem), queue=name, problem=problem)
        process = self.queue(name, None)
        if process.state == pb.QUEUE_STATE_RUNNING:
            process.use()
        return process

    async def _create_queue(self, declaration: pb.QueueDeclaration) -> None:
        """Create a queue from a client's declaration.

        If the queue has a dead-letter exchange, the client's user is first recorded as the owner of that route. A crash
        or disconnect therefore cannot leave the route without an owner whose permissions can be checked.
        """
        forget = partial(self.broker.exchanges.forget_forwarding, declaration.name, from_exchange=False)
        forget()
        if route := _dead_letter_route(declaration):
            self.broker.route_owners.created(
                route, self.principal, durable=declaration.durable and not declaration.exclusive
            )
        try:
            await self.broker.queues.create(declaration, self._owned if declaration.exclusive else None)
        except Exception:
            forget()
            raise

    async def create_private_queue(self, name: str) -> Queue:
        """Create an exclusive, auto-delete queue that a protocol handler needs, such as a reply queue.

        The client's permissions are not checked.
        """
        await self.broker.queues.create(pb.QueueDeclaration(name=name, exclusive=True, auto_delete=True), self._owned)
        return self.queue(name, None)

    async def _redeclare(self, declaration: pb.QueueDeclaration) -> None:
        process = self.queue(declaration.name, None)
        declared = self.broker.queues.by_name.get(declaration.name)
        if declaration.exclusive != bool(declared and declared.declaration.exclusive):
            raise _locked(declaration.name, "it has another value of exclusive, so declare the same")
        if declared:
            self.broker.queues.add_defaults(declaration)
            arguments.check_same_queue(declaration, declared.declaration)
            if declaration.max_attempts:
                await self.broker.queues.set_max_attempts(declared, declaration.max_attempts)
        else:
            arguments.check_fits_resource(declaration, process.spec)
            if arguments.queue_settings(declaration).get("always_persistent"):
                await self.broker.quorum_queues.declare(process)

    def _check_dead_letters(self, declaration: pb.QueueDeclaration) -> None:
        settings = arguments.queue_settings(declaration)
        if (exchange := settings.get("dead_letter_exchange")) is not None:
            self.check(READ, "queue", declaration.name)
            self.check(WRITE, "exchange", exchange)
            if "dead_letter_key" in settings:  # The exchange may be created later, or again with another type.
                self.check_topic(WRITE, ExchangeSpec(exchange, "topic"), settings["dead_letter_key"])
            else:
                self._check_forwarding(exchange)

    async def delete_queue(self, name: str, *, if_unused: bool = False, if_empty: bool = False) -> int:
        """Delete a declared queue, and return the number of its ready messages."""
        self.check(CONFIGURE, "queue", name)
        self._guard_refused(name)
        queues = self.broker.queues
        if self.broker.has_queue(name):
            await self.broker.queue(name).catch_up()
        await queues.idle(name)
        if not self.broker.has_queue(name):
            return 0
        queue = self.queue(name, None)
        status = queue.status()
        subject = describe("queue", name)
        if name not in queues.by_name or queues.by_name[name].handing_over:
            raise PermissionDeniedError(f"{subject} is a StoreQueue: delete that resource", reason="CONFIGURED")
        if status.claimed_by or (if_unused and status.consumers):
            raise FailedPreconditionError(f"{subject} in use: stop its consumers first", reason="IN_USE")
        if if_empty and status.ready:
            raise FailedPreconditionError(f"{subject} not empty: consume or purge it first", reason="NOT_EMPTY")
        if if_empty and status.failed and not queue.spec.has_rabbitmq_rules:  # RabbitMQ would have deleted them.
            raise FailedPreconditionError(f"{subject} has failed jobs: replay or purge them first", reason="NOT_EMPTY")
        if status.durable and self.broker.disk_full:
            problem = f"the disk is full, and deleting {subject} would retain its messages: purge it first"
            raise FailedPreconditionError(problem, reason="DISK_FULL")
        self.record("queue deleted", queue=name, messages=status.messages)
        await shielded(queues.delete(queues.by_name[name], "deleted"))
        return status.ready

    async def purge(self, queue: Queue) -> int:
        """Delete a queue's messages that no consumer holds, log the purge, and return the number deleted.

        The `queue` object must come from this session's `queue` or `inspect` method, which check permissions.
        """

        async def purge_and_record() -> int:
            removed = await queue.purge()
            self.record("queue purged", queue=queue.spec.name, messages=removed)
            return removed

        return await shielded(purge_and_record())  # A client that hangs up is logged too.

    async def delete_messages(self, request: pb.DeleteMessagesRequest) -> pb.DeleteMessagesResponse:
        """Delete or count the selected messages in a part of a queue, and log a deletion."""
        queue, is_visible = self.searchable(request.queue, failed=request.selector.failed, needs=all)
        if queue is None:
            checked_matcher(request)
            return pb.DeleteMessagesResponse()
        on_deleted = self.broker.delayed_bytes.release if queue.spec.delays else lambda _: None

        async def delete_and_record() -> pb.DeleteMessagesResponse:
            response = await queue.delete_messages(request, on_deleted, is_visible)
            if response.deleted and not request.dry_run:
                self.record("messages deleted", queue=queue.spec.name, messages=response.deleted)
            return response

        return await shielded(delete_and_record())

    # Exchanges
    async def declare_exchange(self, exchange: pb.Exchange) -> None:
        """Create an exchange, or check that the existing one is equivalent."""
        _, local = self._split(exchange.name)
        spec = arguments.exchange_spec(exchange)
        _check_not_default(spec.name)
        self.check(CONFIGURE, "exchange", spec.name)
        if spec.delayed:
            await self.prepare_delay()
        if existing := self.broker.topology.exchanges.get(spec.name):
            if spec.alternate is None and self.broker.exchanges.is_configured(spec.name):
                spec = replace(spec, alternate=existing.alternate)
            arguments.check_same_exchange(spec, existing)
            if spec.alternate is not None:
                self.broker.route_owners.repeated(Forwarding(spec.name, True, spec.alternate), self.principal)
        else:
            _check_not_reserved("exchange", local)
            if spec.alternate is not None:
                self.check(READ, "exchange", spec.name)
                self.check(WRITE, "exchange", spec.alternate)
                self._check_forwarding(spec.alternate)
            self.broker.exchanges.create(spec)
            if spec.alternate is not None:
                route = Forwarding(spec.name, True, spec.alternate)
                self.broker.route_owners.created(route, self.principal, durable=spec.durable)
        if spec.durable:
            await self.broker.table.flush()

    async def delete_exchange(self, name: str, *, if_unused: bool = False) -> None:
        """Delete a declared exchange."""
        _check_not_default(name)
        _check_not_reserved("exchange", split(name)[1])
        self.check(CONFIGURE, "exchange", name)
        if name in self.broker.topology.exchanges:
            subject = describe("exchange", name)
            if self.broker.exchanges.is_configured(name):
                raise PermissionDeniedError(f"{subject} is a StoreExchange: delete that resource", reason="CONFIGURED")
            if if_unused and self.broker.topology.bindings_from(name):
                raise FailedPreconditionError(f"{subject} in use: remove its bindings first", reason="IN_USE")
            self.broker.exchanges.delete(name)
            self.record("exchange deleted", exchange=name)
        await self.broker.table.flush()

    # Bindings
    async def bind(self, request: pb.Binding) -> None:
        """Create a binding. It is durable unless it leads to a temporary queue."""
        binding = self._checked_binding(request)
        exchanges = self.broker.exchanges
        source = exchanges.get(binding.source)
        arguments.check_binding(binding, source)
        is_new = binding not in exchanges.bindings
        if binding.to_exchange:
            self._check_forwarding(binding.destination)
            exchanges.get(binding.destination)
            durable = True
        else:
            queue = self.queue(binding.destination, None)
            durable = not queue.spec.temporary
            if is_new:
                queue.bindings_changed()
        exchanges.bind(binding, durable=durable)
        if is_new:
            self.broker.route_owners.created(binding, self.principal, durable=durable)
        else:
            self.broker.route_owners.repeated(binding, self.principal)
        if durable:
            await self.broker.table.flush()

    async def unbind(self, request: pb.Binding) -> None:
        """Remove a binding that a client has created."""
        binding = self._checked_binding(request)
        if not binding.to_exchange and self.broker.has_queue(binding.destination):
            self.queue(binding.destination, None)
        if binding in self.broker.exchanges.bindings:
            self.record("binding deleted", exchange=binding.source, destination=binding.destination, key=binding.key)
        self.broker.exchanges.unbind([binding])
        await self.broker.table.flush()
        if binding in self.broker.topology.bindings and binding not in self.broker.exchanges.bindings:
            problem = "a StoreQueue or StoreExchange defines this binding: remove it there"
            raise PermissionDeniedError(problem, reason="CONFIGURED")

    def _checked_binding(self, request: pb.Binding) -> Binding:
        binding = arguments.binding_of(request)
        _check_not_default(binding.source)
        if binding.to_exchange:
            _check_not_default(binding.destination)
        self.check(WRITE, "exchange" if binding.to_exchange else "queue", binding.destination)
        self.check(READ, "exchange", binding.source)
        if source := self.broker.topology.exchanges.get(binding.source):
            self.check_topic(READ, source, binding.key)
        return binding

    def _split(self, name: str) -> tuple[str, str]:
        """Validate the qualified name of a new queue or exchange, and return its virtual host and local name."""
        host, local = split(name)
        if qualify(host, arguments.short_text("name", local)) != name:
            raise arguments.invalid("name", name, repr(local))
        if host not in self.broker.hosts:
            raise NotFoundError(f"no vhost '{host:.255}': add it to spec.virtualHosts of the Store")
        return host, local


def _permission_name(name: str) -> str:
    return name if split(name)[1] else f"{name}amq.default"


def _check_not_default(exchange: str) -> None:
    if not split(exchange)[1]:
        raise PermissionDeniedError("the default exchange cannot be changed: name another", reason="RESERVED_NAME")


def _dead_letter_route(declaration: pb.QueueDeclaration) -> Forwarding | None:
    settings = arguments.queue_settings(declaration)
    exchange = settings.get("dead_letter_exchange")
    return None if exchange is None else Forwarding(declaration.name, False, exchange, settings.get("dead_letter_key"))


def _check_not_reserved(kind: str, name: str) -> None:
    if name.startswith(RESERVED):
        problem = f"{kind} name '{name}' starts with the reserved prefix '{RESERVED}': use another"
        raise PermissionDeniedError(problem, reason="RESERVED_NAME")


def _locked(queue: str, problem: str) -> FailedPreconditionError:
    # Frameworks look for RabbitMQ's words here, as in the errors for what is in use or not empty.
    refusal = f"cannot obtain exclusive access to locked {describe('queue', queue)}"
    return FailedPreconditionError(f"{refusal}: {problem}", reason="RESOURCE_LOCKED")
