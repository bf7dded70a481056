"""Converts RabbitMQ's users and permissions to StoreUsers and Secrets."""

import base64
from collections import defaultdict

from forebay.api.v1alpha1.storeuser import UserTag
from forebay.migration.rabbitmq.definitions import Definitions, Permission, User
from forebay.migration.rabbitmq.patterns import without_lookahead
from forebay.migration.rabbitmq.resources import Manifest, Resources, Subject

HASH_BYTES = {
    "rabbit_password_hashing_md5": 20,
    "rabbit_password_hashing_sha256": 36,
    "rabbit_password_hashing_sha512": 68,
}
"""Size in bytes of a password hash with its salt, by RabbitMQ's name of the algorithm."""
LIMITS = {"max-connections": "maxConnections", "max-channels": "maxChannels"}


def convert_users(definitions: Definitions, resources: Resources) -> None:
    """Convert RabbitMQ's users to StoreUser manifests and Secrets, and add them to `resources`.

    A user that cannot be converted, such as one without a usable password or hash, is skipped with a note. The
    conversion never grants a permission that the user lacked in RabbitMQ.
    """
    permissions = _permissions(definitions, resources)
    for user in definitions.users:
        subject = Subject("user", user.name)
        if not (user.password or _has_usable_hash(user)):
            resources.skip(subject, "no usable password hash: write a StoreUser with a password or certificateName")
            continue
        key, value = ("passwordHash", user.password_hash) if _has_usable_hash(user) else ("password", user.password)
        secret = f"{resources.store}-user-{subject.resource_name()}"
        spec = {
            "username": user.name,
            f"{key}From": {"secretRef": {"name": secret, "key": key}},
            "loopbackOnly": user.name == "guest" or None,
            "permissions": permissions.pop(user.name, []),
            "tags": _tags(user, resources),
            "rabbitmqTags": True,
            "limits": resources.limits(subject, user.limits, LIMITS) or None,
        }
        if not resources.add(subject, "StoreUser", spec):
            continue
        resources.secrets.append(
            {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": secret}, "stringData": {key: value}}
        )
        if spec["loopbackOnly"]:
            resources.note(subject, "loopbackOnly", "set, as in RabbitMQ's default configuration")
    for name in permissions:
        resources.skip(f"permissions of {name}", "the user was not imported")


def _tags(user: User, resources: Resources) -> list[str]:
    stated = user.tags if isinstance(user.tags, list) else str(user.tags or "").split(",")
    tags = {str(name).strip() for name in stated} - {""}
    for tag in sorted(tags - set(UserTag)):
        resources.note(Subject("user", user.name), "tags", f"dropped: a StoreUser has no tag {tag}")
    return [known.value for known in UserTag if known in tags]


def _patterns(permission: Permission, *names: str) -> Manifest:
    return {name: without_lookahead(getattr(permission, name)) for name in names}


def _has_usable_hash(user: User) -> bool:
    try:
        size = len(base64.b64decode(user.password_hash or "", validate=True))
    except ValueError:
        return False
    return size == HASH_BYTES.get(user.hashing_algorithm) if user.hashing_algorithm else size in HASH_BYTES.values()


def _permissions(definitions: Definitions, resources: Resources) -> dict[str, list[Manifest]]:
    topics: dict[tuple[str, str], list[Permission]] = defaultdict(list)
    latest = {(entry.user, entry.vhost, entry.exchange): entry for entry in definitions.topic_permissions}
    for restriction in latest.values():
        if restriction.exchange:  # The default exchange has no topics, so RabbitMQ never consults that entry.
            topics[restriction.user, restriction.vhost].append(restriction)
    by_user = defaultdict(list)
    # As in RabbitMQ, a later entry replaces an earlier one.
    for grant in {(entry.user, entry.vhost): entry for entry in definitions.permissions}.values():
        permission: Manifest = {"virtualHost": grant.vhost, **_patterns(grant, "configure", "write", "read")}
        if restrictions := topics.pop((grant.user, grant.vhost), []):
            permission["topics"] = [
                {"exchange": topic.exchange, **_patterns(topic, "write", "read")} for topic in restrictions
            ]
        # Without an invalid topic restriction, the rest would allow too much.
        if problem := resources.problem("StoreUser", {"certificateName": "any", "permissions": [permission]}):
            resources.skip(f"permissions of {grant.user} in {grant.vhost}", problem)
        else:
            by_user[grant.user].append(permission)
    for user, vhost in topics:
        resources.skip(f"topic permissions of {user} in {vhost}", "the user has no access to that virtual host")
    return by_user
