"""Users as they are read from a configuration, their permissions and their logins."""

import hashlib
from base64 import b64encode
from unittest.mock import Mock

import pytest

from forebay.common.errors import FieldError, UnauthenticatedError
from forebay.common.network.address import Address
from forebay.store.access.authenticator import FREE_GUESSES, GUESS_SECONDS, Authenticator
from forebay.store.access.principal import Permission
from support.common.certificate_authority import CertificateAuthority
from support.store.users import PASSWORD, SOURCE, read

LOCAL, REMOTE = Address("127.0.0.1", 1), Address("192.0.2.1", 1)


class Logins(Authenticator):
    def __init__(self, users):
        super().__init__(Mock(monotonic=lambda: self.now))
        self.now, self.users = 0, users

    def attempt(self, password, name="app", peer=REMOTE):
        try:
            return self.by_password(name, password.encode(), peer, peer.is_loopback).name
        except UnauthenticatedError as error:
            return error.reason


def test_store_has_no_default_user_and_none_of_another_store():
    assert not read(app=PASSWORD | {"storeRef": {"name": "other"}}).by_name


def test_only_a_changed_password_file_is_parsed_again():
    line = f"oven:$6${'A' * 16}${'A' * 24}"
    fleet = {"devices": {"passwordsFrom": [SOURCE]}}
    shadowed = read(line, fleet=fleet, oven=PASSWORD)
    same = read(line, earlier=shadowed, fleet=fleet)
    changed = read(line.replace("oven", "pump"), earlier=same, fleet=fleet)
    assert same.files[line] is shadowed.files[line]
    assert [list(each.by_device) for each in (shadowed, same, changed)] == [[], ["oven"], ["pump"]]
    assert line not in changed.files


def test_hash_from_the_rabbitmq_manual_accepts_its_password():
    logins = Logins(read("kI3GCqW5JLMJa4iX1lo7X4D6XbYqlLgxIs30+P6tENUV2POR", app={"passwordHashFrom": SOURCE}))
    assert [logins.attempt(each) for each in ("test12", "test13")] == ["app", "LOGIN_FAILED"]


@pytest.mark.parametrize("secret", ["", "\n", "not base64", "AAAA", "é"])
def test_unusable_secret_disables_the_certificate_too(secret):
    users = read(secret, app={"passwordHashFrom": SOURCE, "certificateName": "app"})
    assert users.violations["app"].field == "spec.passwordHashFrom.secretRef"
    assert (users.by_name, users.by_certificate) == ({}, {"app": None})


@pytest.mark.parametrize("field", ["username", "certificateName"])
def test_users_that_share_a_name_are_both_refused(field):
    users = read(a=PASSWORD | {field: "same"}, b=PASSWORD | {field: "same"}, c=PASSWORD)
    assert (list(users.violations), list(users.by_name)) == (["a", "b"], ["c"])


def test_user_with_a_certificate_name_that_the_store_forbids_is_refused():
    check = Mock(side_effect=FieldError("spec.certificateName", "is forbidden"))
    users = read(check_certificate=check, app={"certificateName": "kubectl"})
    assert (users.by_name, users.by_certificate) == ({}, {"kubectl": None})


def test_authority_belongs_to_one_fleet():
    fleet = {"devices": {"caFrom": SOURCE}}
    users = read(CertificateAuthority().pem.decode(), a=fleet, b=fleet)
    assert ([each.name for each in users.by_authority.values()], list(users.violations)) == (["a"], ["b"])


def test_password_file_takes_no_login_from_a_user_or_another_fleet():
    fleet = {"devices": {"passwordsFrom": [SOURCE]}}
    file = "\n".join(f"{name}:$6${'A' * 16}${'A' * 24}" for name in ("app", "meter"))
    users = read(file, a=fleet, b=fleet, app=PASSWORD)
    assert {device: user.name for device, user in users.by_device.items()} == {"meter": "a"}
    assert [users.by_name[name].has_device("meter") for name in "ab"] == [True, False]
    assert [Logins(users).has_password(name) for name in ("app", "meter", "a", "nobody")] == [True, True, False, False]


def test_empty_password_is_refused_even_if_it_matches_the_hash():
    hashed = b64encode(b"salt" + hashlib.sha256(b"salt").digest()).decode()
    assert Logins(read(hashed, app={"passwordHashFrom": SOURCE})).attempt("") == "LOGIN_FAILED"


def test_tags_and_topic_filters_apply_only_in_the_users_virtual_hosts():
    spec = {"tags": ["administrator"], "permissions": [{"mqtt": [{"subscribe": ["#"]}]}]}
    user = read(app=PASSWORD | spec).by_name["app"]
    client = user.for_client("client")

    def rights(host):
        return {user.may_administer(host), user.may_monitor(host), user.may_enter(host), client.may_enter(host)}

    assert (rights("/"), rights("shop")) == ({True}, {False})
    assert [user.may(each, "amq.topic") for each in (Permission.READ, Permission.CONFIGURE)] == [True, False]
    user.revoke()
    assert not user.may(Permission.READ, "amq.topic")


@pytest.mark.parametrize(
    ("key", "expected"),
    [
        ("out.a", {"publish"}),
        ("in.a", {"bind", "receive"}),
        ("in.secret", set()),
        ("out.secret", set()),
        ("theirs", set()),
        ("unlisted", set()),
    ],
)
def test_topic_filters_decide_each_use_of_a_routing_key(key, expected):
    rules = [
        {"publish": ["out/#"], "subscribe": ["in/#"], "deny": ["+/secret"]},
        {"usernames": ["other"], "publish": ["theirs"], "subscribe": ["theirs"]},
    ]
    user = read(app=PASSWORD | {"permissions": [{"mqtt": rules}]}).by_name["app"]
    uses = {
        "publish": user.may_use_topic(Permission.WRITE, "amq.topic", key),
        "bind": user.may_use_topic(Permission.READ, "amq.topic", key),
        "receive": user.may_receive("amq.topic", key),
    }
    assert {use for use, allowed in uses.items() if allowed} == expected


def test_patterns_match_anywhere_in_their_own_host_and_never_backtrack():
    user = read(app=PASSWORD | {"permissions": [{"read": "ord", "write": "^(a+)+$"}]}).by_name["app"]
    assert user.may(Permission.READ, "my.orders")
    assert not user.may(Permission.READ, "shop::orders")
    assert not user.may(Permission.CONFIGURE, "orders")
    assert not user.may(Permission.WRITE, "a" * 250 + "b")


def test_topic_pattern_has_the_literal_user_name():
    topics = [{"exchange": "amq.topic", "write": "^{username}-"}]
    user = read(app=PASSWORD | {"username": "a.b", "permissions": [{"topics": topics}]}).by_name["a.b"]
    assert [user.may_use_topic(Permission.WRITE, "amq.topic", key) for key in ("a.b-1", "axb-1")] == [True, False]
    assert not user.may_use_topic(Permission.READ, "amq.topic", "a.b-1")
    assert user.may_use_topic(Permission.READ, "unlisted", "any")


def test_loopback_user_is_refused_from_elsewhere():
    logins = Logins(read(app=PASSWORD | {"loopbackOnly": True}))
    assert [logins.attempt("right", peer=peer) for peer in (LOCAL, REMOTE)] == ["app", "LOGIN_FAILED"]


def test_wrong_passwords_throttle_only_that_user_at_that_address():
    logins = Logins(read(app=PASSWORD, other=PASSWORD))
    assert {logins.attempt(str(number)) for number in range(FREE_GUESSES)} == {"LOGIN_FAILED"}
    assert logins.attempt("right") == "LOGIN_THROTTLED"
    assert (logins.attempt("right", "other"), logins.attempt("right", peer=LOCAL)) == ("other", "app")
    logins.now += GUESS_SECONDS
    assert logins.attempt("right") == "app"


def test_repeated_outdated_password_throttles_nobody():
    logins = Logins(read(app=PASSWORD))
    assert {logins.attempt("outdated") for _ in range(100)} == {"LOGIN_FAILED"}
    assert logins.attempt("right") == "app"


def test_any_number_of_outdated_passwords_count_once_each():
    logins = Logins(read(app=PASSWORD))
    outdated = [f"outdated-{number}" for number in range(2 * FREE_GUESSES)]
    admitted = []
    for _ in range(3 * FREE_GUESSES):
        for each in outdated:
            logins.attempt(each)
        admitted.append(logins.attempt("right") == "app")
        logins.now += GUESS_SECONDS
    assert admitted == [False] * (FREE_GUESSES + 1) + [True] * (2 * FREE_GUESSES - 1)


def test_repeated_password_between_guesses_does_not_speed_them_up():
    logins = Logins(read(app=PASSWORD))
    results = [logins.attempt(each) for number in range(100) for each in ("outdated", str(number))]
    assert results[1::2].count("LOGIN_FAILED") == FREE_GUESSES - 1


def test_earlier_guesses_count_again_only_after_the_password_has_changed():
    logins = Logins(read(app=PASSWORD))
    guesses = [str(number) for number in range(2 * FREE_GUESSES)]
    for each in guesses:
        logins.attempt(each)
        logins.now += GUESS_SECONDS
    logins.replace(read(earlier=logins.users, app=PASSWORD, other=PASSWORD))
    assert {logins.attempt(each) for each in guesses} == {"LOGIN_FAILED"}
    logins.replace(read("new", earlier=logins.users, app=PASSWORD))
    assert [logins.attempt(each) for each in guesses].count("LOGIN_FAILED") == FREE_GUESSES
