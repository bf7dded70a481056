"""Maintains the Secrets of a Store's users, and adds their generated credentials to its configuration."""

import asyncio
from collections.abc import Awaitable, Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from functools import cached_property
from secrets import token_hex
from typing import NamedTuple

from forebay.api.v1alpha1 import Store, StoreUser
from forebay_operator.body import Body, Identity, identity_of, name_of
from forebay_operator.certificates import certificates_in, renewed
from forebay_operator.conditions import ResourceIssue
from forebay_operator.conditions.common import join_names
from forebay_operator.configuration import referenced_secrets, secret_texts
from forebay_operator.configuration.composition import SecretValues
from forebay_operator.errors import KubeError, MissingError, OperatorError, ReconcileError, UnavailableError
from forebay_operator.kube.kinds import STORE_USER
from forebay_operator.principals import user_name
from forebay_operator.queue import Depth, Key
from forebay_operator.reconcile.checks import check_ours, parse_resource
from forebay_operator.reconcile.configuration.config_sources import ConfigSources
from forebay_operator.reconcile.context import ReconcileContext
from forebay_operator.reconcile.pinned_services import KNOWS_USERS, outdated_services
from forebay_operator.reconcile.secret_store import resource_version, secret_bytes
from forebay_operator.resources import digest
from forebay_operator.resources.connection import PASSWORD, user_secret, user_secret_name
from forebay_operator.resources.pod_spec import published_defaults
from forebay_operator.team_names import is_foreign, relocated

GENERATED = "forebay.dev/generated-password"
"""The annotation that tells a generated password from a copied one, which must end with its `passwordFrom`."""
SECOND = "secondPasswordFrom"
MAX_PASSWORD_BYTES = 256
"""For users of other namespaces, which share the size of the configuration."""
WRITES_PER_PASS = 50
"""Further Secrets wait for the next pass, so that a revocation does not wait for a thousand of them."""
CONCURRENT_WRITES = 16
MAX_AGE = timedelta(hours=12)
"""After this time, even an unchanged Secret is compared in full, which renews its certificate."""


class Provided(NamedTuple):
    """A user without any problem as the Store needs it, and what that followed from."""

    source: Body
    store_inputs: str
    used: Mapping[str, Mapping[str, str] | None]
    """The Secrets that it refers to."""
    body: Body
    added: Mapping[str, Mapping[str, str]]
    """The Secret values that `body` refers to."""


class Seen(NamedTuple):
    """A user's Secret as it was last read or written."""

    name: str
    """`namespace/name`."""
    version: str
    """Empty if it did not exist."""
    time: datetime


@dataclass
class WrittenSecret:
    """What is known about a user's Secret."""

    inputs: tuple[str, ...] = field(default=(), repr=False)
    """What it was built from, besides the user's spec; empty if it has to be written."""
    password: str = field(default="", repr=False)
    """The generated password, if it has one."""
    seen: Seen | None = None
    is_deferred: bool = False
    """Whether it is outdated, and waits for a later pass."""
    is_unverified: bool = False
    """Whether the current verification has yet to compare it with the cluster's."""
    issue: ResourceIssue | None = None
    """Why the last write from these inputs failed."""
    parsed: tuple[Body, StoreUser] | None = field(default=None, repr=False)
    """The user's spec, and its model."""
    provided: Provided | None = field(default=None, repr=False)
    """The result of an earlier pass, if nothing is left to do."""

    @property
    def is_read(self) -> bool:
        """Whether `password` is known."""
        return self.seen is not None


@dataclass
class UserSecrets:
    """One pass over the users of a Store. A problem with one user's Secret affects no other user."""

    context: ReconcileContext
    store: Store
    trusted: bytes | None
    """The CAs that verify the Store's certificate; None to write nothing, because the Store is paused or blocked."""
    written: dict[str, WrittenSecret]
    """By the user's UID. It outlives the pass, so that only `Depth.VERIFY` reads Secrets again."""
    depth: Depth
    issues: dict[Identity, ResourceIssue] = field(default_factory=dict)
    _writes: int = field(default=0, init=False)
    _verifications: int = field(default=0, init=False)
    _retries: int = field(default=0, init=False)
    _outdated: list[str] | None = field(default=None, init=False)
    _turns: asyncio.Semaphore = field(default_factory=lambda: asyncio.Semaphore(CONCURRENT_WRITES), init=False)
    _outdated_lock: asyncio.Lock = field(default_factory=asyncio.Lock, init=False)

    async def provide(self, sources: ConfigSources, paused: Collection[Identity]) -> ConfigSources:
        """Write the Secrets, and return the sources with each user as the Store needs it."""
        # An unfinished verification continues, or it might never reach the last users.
        if self.depth >= Depth.VERIFY and not any(each.is_unverified for each in self.written.values()):
            self._begin_verification()
        secrets = dict(sources.secrets)
        children = [each for each in sources.children if each["kind"] != STORE_USER.kind]
        users = [each for each in sources.children if each["kind"] == STORE_USER.kind]
        children += [each for each in users if paused and identity_of(each) in paused]
        active = [each for each in users if not (paused and identity_of(each) in paused)]
        for child, result in await self._provide_all(active, sources.secrets):
            if isinstance(result, Provided):
                children.append(result.body)
                for name, texts in result.added.items():
                    secrets[name] = {**secrets[name], **texts} if name in secrets else texts
            elif isinstance(result, ReconcileError):
                self.issues[identity_of(child)] = ResourceIssue(result.reason, str(result))
                # The Store refuses its own invalid user, and thereby the certificate that it names.
                children += [] if is_foreign(child) else [child]
            else:
                raise result
        for uid in self.written.keys() - {child["metadata"]["uid"] for child in users}:
            del self.written[uid]
        if max(self._writes, self._verifications) > WRITES_PER_PASS:
            self.context.put(Key(*self.store.identity))
        elif self.trusted is not None:
            self._end_verification()  # Those that are left are paused or invalid.
        return replace(sources, children=children, secrets=secrets)

    def _end_verification(self) -> None:
        """Leave the Secrets that the current verification has not reached to the next one."""
        for each in self.written.values():
            each.is_unverified = False

    async def _provide_all(
        self, users: Sequence[Body], secrets: SecretValues
    ) -> list[tuple[Body, Provided | BaseException]]:
        """Write the Secrets concurrently, because a busy API server takes long to answer each request."""
        known = [(each, self._unchanged(each, secrets)) for each in users]
        due = [each for each, provided in known if provided is None]
        results = await asyncio.gather(*(self._provided(each, secrets) for each in due), return_exceptions=True)
        return [*((each, provided) for each, provided in known if provided), *zip(due, results, strict=True)]

    def _begin_verification(self) -> None:
        for each in self.written.values():
            each.is_unverified = not self._is_unchanged(each)

    def _is_unchanged(self, written: WrittenSecret) -> bool:
        """Return whether the watch shows a Secret as it was recently seen."""
        seen = written.seen
        if seen is None or not seen.time <= self.context.now() < seen.time + MAX_AGE:
            return False
        return self.context.secret_watch.version(seen.name) == seen.version

    @cached_property
    def _store_inputs(self) -> str:
        return digest([self.store.metadata.generation, (self.trusted or b"").hex()])

    def _parsed(self, body: Body) -> StoreUser:
        written = self.written.setdefault(body["metadata"]["uid"], WrittenSecret())
        if written.parsed is None or written.parsed[0] != body["spec"]:
            written.parsed = body["spec"], parse_resource(body, StoreUser)
            written.inputs = ()
        return written.parsed[1]

    def _unchanged(self, body: Body, secrets: SecretValues) -> Provided | None:
        """Return the earlier result for a user, if it still holds."""
        written = self.written.get(body["metadata"]["uid"])
        if written is None or written.is_unverified or self.trusted is None:
            return None
        known = written.provided
        if known is None or known.source is not body or known.store_inputs != self._store_inputs:
            return None
        return known if all(secrets.get(name) is texts for name, texts in known.used.items()) else None

    async def _provided(self, body: Body, secrets: SecretValues) -> Provided:
        written = self.written.setdefault(body["metadata"]["uid"], WrittenSecret())
        written.provided = None
        values: dict[str, dict[str, str]] = {}
        configured = await self._user(body, secrets, values)
        used = {name: secrets.get(name) for name in referenced_secrets([body])}
        provided = Provided(body, self._store_inputs, used, configured, values)
        if self.trusted is not None and not written.is_deferred and identity_of(body) not in self.issues:
            written.provided = provided
        return provided

    async def _user(self, body: Body, secrets: SecretValues, values: dict[str, dict[str, str]]) -> Body:
        """Return a user as the Store needs it, and add the Secret values that it refers to to `values`."""
        user = self._parsed(body)
        spec, namespace = user.spec, user.metadata.namespace
        field_name = "passwordHashFrom" if spec.password_hash_from else "passwordFrom"
        name = user_secret_name(user.metadata.name)
        key = PASSWORD
        value = ""
        if source := spec.password_from or spec.password_hash_from:
            name, key = source.secret_ref.name, source.secret_ref.key
            if key not in (texts := secrets.get(f"{namespace}/{name}", {})):
                problem = f"Secret {name} is missing, or has no text under key {key}: add it"
                raise MissingError("SecretMissing", f"spec.{field_name}.secretRef: {problem}")
            value = texts[key]
        # Trimmed as the Store does.
        password = await self._ensure(user, value.removeprefix("\ufeff").rstrip("\r\n") if spec.password_from else "")
        value = value if spec.has_credentials else password
        if is_foreign(body):
            if len(value.encode()) > MAX_PASSWORD_BYTES:
                raise ReconcileError(
                    "Invalid", f"spec.{field_name}: is too long; use at most {MAX_PASSWORD_BYTES} bytes"
                )
            body = relocated(body)
            # A reference that stayed as it is would name a Secret of the Store's namespace.
            name, key = name_of(body), PASSWORD
        added: Body = {"certificateName": user_name(user)} if _gets_certificate(user) else {}
        if source or value:
            values.setdefault(f"{self.store.metadata.namespace}/{name}", {})[key] = value
            added[field_name] = {"secretRef": {"name": name, "key": key}}
        kept = {each: setting for each, setting in body["spec"].items() if each != SECOND}
        return body | {"spec": kept | added | self._second_password(user, name_of(body), secrets, values)}

    def _second_password(
        self, user: StoreUser, configured_name: str, secrets: SecretValues, values: dict[str, dict[str, str]]
    ) -> Body:
        """Return that field as the Store needs it. A user whose second password is unusable keeps its first."""
        if user.spec.second_password_from is None:
            return {}
        reference = user.spec.second_password_from.secret_ref
        value = secrets.get(f"{user.metadata.namespace}/{reference.name}", {}).get(reference.key)
        if value is None:
            problem = f"Secret {reference.name} is missing, or has no text under key {reference.key}: add it"
            self.issues[user.identity] = ResourceIssue("SecretMissing", f"spec.{SECOND}.secretRef: {problem}")
            return {}
        if user.metadata.namespace == self.store.metadata.namespace:
            return {SECOND: {"secretRef": {"name": reference.name, "key": reference.key}}}
        if len(value.encode()) > MAX_PASSWORD_BYTES:
            problem = f"spec.{SECOND}: is too long; use at most {MAX_PASSWORD_BYTES} bytes"
            self.issues[user.identity] = ResourceIssue("Invalid", problem)
            return {}
        values.setdefault(f"{self.store.metadata.namespace}/{configured_name}", {})[SECOND] = value
        return {SECOND: {"secretRef": {"name": configured_name, "key": SECOND}}}

    async def _ensure(self, user: StoreUser, password: str) -> str:
        """Write a user's Secret if necessary, and return the generated password that it is known to hold."""
        written = self.written[user.metadata.uid]
        if self.trusted is None:
            is_due = self.depth >= Depth.VERIFY and not self._is_unchanged(written)
            if is_due:
                written.inputs = ()
            if not user.spec.has_credentials and (is_due or not written.is_read):
                await self._attempt(user, written, self._read(user, written))
            return written.password
        inputs = password, self._store_inputs
        if self._takes_turn(user, written, is_retry=written.inputs == inputs):
            written.issue = await self._attempt(user, written, self._write(user, password, written, self.trusted))
            written.inputs = inputs
            written.is_unverified = False
        written.is_deferred = written.inputs != inputs
        if written.issue:
            self.issues[user.identity] = written.issue
        return written.password

    def _takes_turn(self, user: StoreUser, written: WrittenSecret, *, is_retry: bool) -> bool:
        """Return whether to write a Secret in this pass."""
        if is_retry and written.is_unverified:
            # These have their own limit, so that no new or changed user waits for them.
            self._verifications += 1
            return self._verifications <= WRITES_PER_PASS
        if is_retry:
            self._retries += written.issue is not None
            return written.issue is not None and self._retries <= WRITES_PER_PASS
        self._writes += 1
        if self._writes <= WRITES_PER_PASS:
            return True
        if written.is_read:
            return False
        # Its generated password is not known yet, and leaving that out would revoke it.
        return not user.spec.has_credentials

    async def _attempt(self, user: StoreUser, written: WrittenSecret, work: Awaitable[object]) -> ResourceIssue | None:
        try:
            async with self._turns:
                await work
        except ReconcileError as error:
            return ResourceIssue(error.reason, str(error))
        except OperatorError as error:
            if isinstance(error, UnavailableError) and not (user.spec.has_credentials or written.is_read):
                raise  # going on would revoke a password that is still valid
            cause = f"the API server refused {error}" if isinstance(error, KubeError) else str(error)
            return ResourceIssue("SecretNotWritten", f"{cause}; it is retried")
        return None

    async def _read(self, user: StoreUser, written: WrittenSecret) -> Body | None:
        found = await self.context.secrets.find(user.metadata.namespace, user_secret_name(user.metadata.name))
        self._record(user, written, found)
        if found:
            check_ours(found, user_secret(self.store, user, "", b"", None))
        is_generated = found and found["metadata"].get("annotations", {}).get(GENERATED) == "true"
        written.password = secret_texts(found or {}).get(PASSWORD, "") if is_generated else ""
        return found

    def _record(self, user: StoreUser, written: WrittenSecret, secret: Body | None) -> None:
        name = f"{user.metadata.namespace}/{user_secret_name(user.metadata.name)}"
        written.seen = Seen(name, resource_version(secret) if secret else "", self.context.now())

    async def _write(self, user: StoreUser, password: str, written: WrittenSecret, trusted: bytes) -> None:
        context = self.context
        found = await self._read(user, written)
        if not user.spec.has_credentials:
            password = written.password or token_hex(24)
        certificates = None
        if _gets_certificate(user):
            authority = await context.authorities.of(self.store.metadata.namespace, Depth.RECONCILE)
            current = certificates_in(secret_bytes(found or {}))
            # Withdrawing a certificate would not invalidate it.
            if current or not await self._outdated_services():
                certificates = renewed(current, authority, [user_name(user)], context.now())
        secret = user_secret(self.store, user, password, trusted, certificates)
        secret["metadata"]["annotations"] = {GENERATED: "false" if user.spec.has_credentials else "true"}
        if user.metadata.namespace != self.store.metadata.namespace:
            secret["metadata"]["annotations"] |= published_defaults(context.settings)
        self._record(user, written, await context.secrets.put(secret, found))
        written.password = "" if user.spec.has_credentials else password
        if _gets_certificate(user) and not certificates:
            problem = "the Secret has no certificate yet, because releases before 0.3.0 would give it full access"
            remedy = f"start {join_names(await self._outdated_services())} with a newer spec.image, or without one"
            raise ReconcileError("SecretNotWritten", f"{problem}; {remedy}")

    async def _outdated_services(self) -> list[str]:
        async with self._outdated_lock:
            if self._outdated is None:
                self._outdated = await outdated_services(self.context, self.store.metadata.namespace, KNOWS_USERS)
            return self._outdated


def _gets_certificate(user: StoreUser) -> bool:
    return not (user.spec.certificate_name or user.spec.devices)
