from forebay.runtime import Degradation
from forebay_operator.conditions import ConditionState, ResourceIssue, set_condition
from forebay_operator.conditions.service import degraded, with_warnings
from unit.operator.conditions.builders import NOW, SPILL_UNAVAILABLE, UNREACHABLE, view


def test_degraded_is_false_when_no_problem_is_reported():
    assert degraded([view()]) == ("False", "AsExpected", "no problems reported")


def test_degraded_is_true_with_the_reason_that_the_service_reports():
    assert degraded([view(degradations=[SPILL_UNAVAILABLE])]) == (
        "True",
        "SpillUnavailable",
        "Redis is away",
    )


def test_degraded_lists_all_problems_and_uses_the_first_as_its_reason():
    full = Degradation("DiskFull", "free space")
    verdict = degraded([view(degradations=[SPILL_UNAVAILABLE, full]), view(degradations=[SPILL_UNAVAILABLE])])
    assert verdict[1:] == ("SpillUnavailable", "Redis is away; DiskFull: free space")


def test_degraded_message_names_the_first_five_affected_children():
    disabled = [Degradation("ForwarderDisabled", "it is away", "Forwarder", f"f{number}") for number in range(7)]
    message = "f0: it is away, f1: it is away, f2: it is away, f3: it is away, f4: it is away and 2 more"
    assert degraded([view(degradations=disabled)]) == ("True", "ForwarderDisabled", message)


def test_degraded_is_true_when_certificates_are_unreadable():
    unreadable = Degradation("CertificatesUnreadable", "tls.key does not match tls.crt; the last good ones stay")
    assert degraded([view(degradations=[unreadable])])[:2] == ("True", "CertificatesUnreadable")


def test_degraded_is_unknown_while_no_pod_is_reachable():
    assert degraded([UNREACHABLE])[:2] == degraded([])[:2] == ("Unknown", "ServiceUnreachable")


def test_operator_warning_is_appended_to_the_degraded_message_from_pods():
    status = {"conditions": set_condition([], "Degraded", ConditionState("True", "DiskFull", "no space"), 1, NOW)}
    [merged] = with_warnings({"metadata": {}}, status, [ResourceIssue("StorageShrunk", "too small")], NOW)["conditions"]
    assert (merged["reason"], merged["message"]) == ("DiskFull", "no space; StorageShrunk: too small")
