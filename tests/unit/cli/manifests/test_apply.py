from forebay.api.manifests import Manifests
from forebay.api.v1alpha1 import API_VERSION, Spill
from forebay.cli.manifests.apply import ApplyMode, ServiceResponse, prepare, result_rows
from forebay.pb.config.v1 import config_pb2 as pb


def result(name="west", *, applied=True, **more):
    return pb.ResourceResult(kind="Peerfeed", namespace="default", name=name, applied=applied, **more)


def response(*results):
    return ServiceResponse("127.0.0.1:1", pb.ApplyResponse(results=results))


def spill(name, uid=""):
    return Spill.model_validate(
        {
            "apiVersion": API_VERSION,
            "kind": "Spill",
            "metadata": {"name": name, "uid": uid},
            "spec": {"managed": {}},
        }
    )


def test_resource_is_shown_as_applied_only_if_all_services_applied_it():
    rows = result_rows([response(result("east"), result()), response(result("east", applied=False), result())])
    assert rows == [("Peerfeed", "east", "no", "", ""), ("Peerfeed", "west", "yes", "", "")]


def test_identical_violations_from_two_services_are_shown_once():
    violation = pb.FieldViolation(field="spec.window", description="is 0")
    same = result(applied=False, violations=[violation], warnings=["spec.x is unknown"])
    assert result_rows([response(same), response(same)]) == [
        ("Peerfeed", "west", "no", "", "spec.window: is 0\nspec.x is unknown")
    ]


def test_a_merge_lists_other_resources_only_if_they_need_attention():
    results = [
        *map(result, ("given", "same", "changed")),
        result("refused", applied=False),
        result("odd", warnings=["?"]),
    ]
    changes = [
        pb.Change(kind="Peerfeed", namespace="default", name=name, action=action)
        for name, action in (
            ("given", pb.ACTION_UNCHANGED),
            ("same", pb.ACTION_UNCHANGED),
            ("changed", pb.ACTION_CHANGE),
        )
    ]
    rows = result_rows([response(*results)._replace(changes=changes)], {("Peerfeed", "default", "given")})
    assert [row[1] for row in rows] == ["given", "changed", "refused", "odd"]


def test_apply_reuses_the_resource_uids_that_services_report(tmp_path):
    status = pb.GetStatusResponse(
        resources=[pb.ResourceResult(kind="Spill", namespace="default", name="main", uid="known")]
    )
    manifests = Manifests((spill("main"), spill("other"), spill("given", "its-own")))
    document = prepare(manifests, [status], tmp_path, ApplyMode(dry_run=True))
    known, generated, given = (manifest["metadata"]["uid"] for manifest in document.manifests)
    assert (known, len(generated), given) == ("known", 36, "its-own")
    assert not list(tmp_path.iterdir())
    recorded = prepare(manifests, [status], tmp_path, ApplyMode())
    assert prepare(manifests, [status], tmp_path, ApplyMode(dry_run=True)).manifests == recorded.manifests
