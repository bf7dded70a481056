"""`make tour` and `make tour-clean`, against fake programs. tests/e2e/test_tour.py runs them on a cluster."""

import json
import os
import re
import shlex
import shutil
import subprocess
import sys

import pytest

from support.common.environment import CHECKOUT
from support.common.manual import shell_script

REAL = ("bash", "cat", "date", "expr", "make", "sed", "sort", "tr")
FAKE = ("kubectl", "helm", "python", "docker", "podman", "buildah", "kind", "minikube", "k3d")
SCRIPT = """\
#!/bin/sh
call="${{0##*/}} $*"
echo "$call" >> "$HOME/calls"
case "$call" in
{answers}
  *" -f -") cat >> "$HOME/input" ;;
  "helm install"*) cat "${{KUBECONFIG%%:*}}" > "$HOME/pinned"; printf %s "$HELM_KUBECONTEXT" > "$HOME/helm-context" ;;
esac
"""
READS = re.compile(r"kubectl (config view|get|version) |helm (version|template)|\w+ info|minikube image ls")
MINIKUBE = [{"name": "cluster_info", "extension": {"provider": "minikube.sigs.k8s.io"}}]
LOADED = (
    'case "$(cat "$HOME/calls")" in *"-spark:tour"*"image load"*"-spark:tour"*"image load"*) '
    'echo localhost/forebay-spark:tour ;; *"-spark:tour"*"image load"*"-spark:tour"*) ;; '
    '*"image load"*) echo localhost/forebay:tour ;; esac'
)
"""What minikube lists: the image that it has just loaded."""
REGISTRY = "--registry=registry.example/team"


def body(kind, name, metadata=None, **fields):
    return {"kind": kind, "metadata": {"name": name, **(metadata or {})}, **fields}


def crds(**annotations):
    files = (CHECKOUT / "charts/forebay/files/crds").iterdir()
    checksums = [re.search(r"checksum: (\S+)", file.read_text())[1] for file in files]
    return [body("CRD", "a", {"annotations": {"forebay.dev/checksum": each, **annotations}}) for each in checksums]


def node(architecture="arm64", memory="3900000Ki", **spec):
    status = {"allocatable": {"memory": memory}, "nodeInfo": {"architecture": architecture}}
    return body("Node", "one", spec=spec, status=status)


def operator(home, **settings):
    data = {"settings.yaml": json.dumps({"namespaces": [home], **settings})}
    return body("ConfigMap", "settings", {"namespace": home}, data=data)


class Machine:
    """A PATH of fakes. At first, they show an empty kind cluster that has all that the tour needs."""

    def __init__(self, home):
        self.home = home
        self.programs = set(FAKE)
        self.answers = {}
        self.answer("helm version", "v3.17.0+g301108e")
        self.answer("kubectl version", json.dumps({"serverVersion": {"gitVersion": "v1.30.2+k3s1"}}))
        default = {"annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}
        self.has("storageclasses", body("StorageClass", "standard", default))
        self.has("nodes", node())
        self.use("kind-my-lab", "https://127.0.0.1:6443")

    def answer(self, call, text="", status=0):
        self.answers[call] = f"printf %s {shlex.quote(text)}; exit {status}"

    def has(self, query, *objects):
        self.answer(f"kubectl get {query}", json.dumps({"items": objects}))

    def use(self, name, server, extensions=None):
        clusters = [{"name": name, "cluster": {"server": server, "extensions": extensions}}]
        contexts = [{"name": name, "context": {"cluster": name, "user": "me"}}]
        users = [{"name": "me", "user": {"token": "secret"}}]
        config = {"current-context": name, "contexts": contexts, "clusters": clusters, "users": users}
        self.answer("kubectl config view", json.dumps(config))

    def had_a_tour(self, *, created):
        self.has("configmap forebay-tour", body("ConfigMap", "forebay-tour", data={"createsCrds": json.dumps(created)}))
        labels = {"app.kubernetes.io/created-by": "forebay-tour"} if created else {}
        self.has("namespace tour", body("Namespace", "tour", {"labels": labels}))
        self.has("crds", *crds())
        self.has("forebay -n tour", body("Store", "shop"), body("Compaction", "merge"))

    def run(self, *options, typed="", status=0):
        """Run the command, and return what it printed."""
        directory = self.home / "bin"
        directory.mkdir()
        fake = self.home / "fake"
        answers = "\n".join(f"  {shlex.quote(call)}*) {action} ;;" for call, action in self.answers.items())
        fake.write_text(SCRIPT.format(answers=answers))
        fake.chmod(0o755)
        for name in (*REAL, *self.programs):
            (directory / name).symlink_to(shutil.which(name) if name in REAL else fake)
        (self.home / "calls").touch()
        result = subprocess.run(
            [sys.executable, "examples/tour/runner", "--builder=docker", *options],
            cwd=CHECKOUT,
            env={"PATH": str(directory), "HOME": str(self.home), "PYTHONUTF8": "1", "HELM_KUBECONTEXT": "elsewhere"},
            input=typed,
            capture_output=True,
            encoding="utf-8",
            check=False,
        )
        assert result.returncode == status, result.stderr
        return result.stdout + result.stderr

    def read(self, name):
        return (self.home / name).read_text()

    def changes(self):
        """The calls that do more than read, with `ARCHIVE` for the temporary file."""
        calls = re.sub(r"/[^ :]*/image\.tar", "ARCHIVE", self.read("calls")).splitlines()
        return [call for call in calls if not READS.match(call)]

    def installation(self):
        [call] = [call for call in self.changes() if call.startswith("helm install")]
        return call


@pytest.fixture
def machine(tmp_path):
    return Machine(tmp_path)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("context", "builder", "save", "load"),
    [
        (
            ("kind-my-lab", "https://127.0.0.1:6443"),
            "docker",
            "save -o ARCHIVE {0}",
            "kind load image-archive ARCHIVE --name my-lab",
        ),
        (
            ("lab", "https://192.168.49.2:8443", MINIKUBE),
            "podman",
            "save -o ARCHIVE {0}",
            "minikube image load ARCHIVE --profile lab",
        ),
        (
            ("k3d-lab", "https://0.0.0.0:6443"),
            "buildah",
            "push {0} docker-archive:ARCHIVE:{0}",
            "k3d image import ARCHIVE --cluster lab",
        ),
    ],
    ids=["kind", "minikube", "k3d"],
)
def test_images_are_built_and_loaded_into_a_local_cluster_without_a_question(machine, context, builder, save, load):
    machine.use(*context)
    machine.answers["minikube image ls"] = LOADED
    assert "[y/N]" not in machine.run(f"--builder={builder}")
    images = ["localhost/forebay:tour", "localhost/forebay-spark:tour"]
    changes = machine.changes()
    assert [call.split()[:4] for call in changes[:2]] == [[builder, "build", "-t", image] for image in images]
    assert changes[2:6] == [call for image in images for call in (f"{builder} {save.format(image)}", load)]
    assert " image.repository=localhost/forebay,image.tag=tour," in machine.installation()


@pytest.mark.slow
@pytest.mark.parametrize(
    "problem",
    ["failed to import images in node 'k3d-lab-server-0'", "failed to copy image tar 'image.tar' to tools node"],
)
def test_failed_import_into_k3d_stops_the_tour_although_k3d_reports_success(machine, problem):
    machine.use("k3d-lab", "https://0.0.0.0:6443")
    line = f"ERRO[0001] {problem}"  # codespell:ignore
    machine.answers["k3d image import"] = f'echo "{line}" >&2; echo Successfully imported'
    assert f"k3d did not import localhost/forebay:tour: {problem}" in machine.run(status=1)
    assert machine.changes()[-1].startswith("k3d image import")


@pytest.mark.slow
def test_image_that_minikube_has_not_loaded_stops_the_tour(machine):
    machine.use("lab", "https://192.168.49.2:8443", MINIKUBE)
    earlier_image = 'case "$(cat "$HOME/calls")" in *"image rm"*) ;; *) echo localhost/forebay:tour ;; esac'
    machine.answers["minikube image ls"] = earlier_image
    assert "minikube did not load localhost/forebay:tour" in machine.run(status=1)


@pytest.mark.slow
@pytest.mark.parametrize(("name", "problem"), [("slow", ""), ("fast", "service.storageClass is fast")])
def test_values_reach_helm_and_can_replace_the_default_storage_class(machine, tmp_path, name, problem):
    machine.has("storageclasses", body("StorageClass", "slow"))
    values = tmp_path / "my values.yaml"
    values.write_text(f"service:\r\n  storageClass: {name}\r\nvalkey: {{storageClass: slow}}\r\n", "utf-8-sig")
    printed = machine.run("--images", "a:1", "b:1", "--values", values, status=bool(problem))
    assert problem in printed
    assert machine.changes() == [] if problem else f"--values {values}" in machine.installation()


@pytest.mark.slow
def test_helm_stays_on_the_server_that_was_checked(machine):
    machine.run("--images", "a:1", "b:1")
    pinned = json.loads(machine.read("pinned"))
    assert pinned["current-context"] == pinned["contexts"][0]["name"] == "kind-my-lab"
    assert pinned["clusters"][0]["cluster"]["server"] == "https://127.0.0.1:6443"
    assert "secret" not in machine.read("pinned")
    assert machine.read("helm-context") == ""


@pytest.mark.slow
def test_images_are_built_for_the_nodes_that_accept_the_pods(machine):
    machine.has("nodes", node("arm64"), node("amd64", taints=[{"effect": "NoSchedule"}]))
    machine.run()
    assert [call.split()[4:6] for call in machine.changes()[:2]] == [["--platform", "linux/arm64"]] * 2


@pytest.mark.slow
def test_nodes_of_two_architectures_need_images_for_both(machine):
    machine.has("nodes", node("arm64"), node("amd64"))
    assert re.search("linux/amd64 and linux/arm64.*--images", machine.run(status=1))
    assert machine.changes() == []


@pytest.mark.slow
@pytest.mark.parametrize(("variables", "registry"), [([], ""), (["REGISTRY=Given.example"], "given.example")])
def test_make_pushes_only_to_a_registry_on_its_command_line(variables, registry):
    environment = {"PATH": os.environ["PATH"], "REGISTRY": "exported.example"}
    command = ["make", "--dry-run", "tour", *variables]
    assert f"--registry '{registry}'" in subprocess.check_output(command, cwd=CHECKOUT, env=environment, text=True)


@pytest.mark.slow
def test_images_are_pushed_to_a_registry_after_consent(machine):
    machine.use("production", "https://k8s.example")
    assert "production (https://k8s.example)" in machine.run(f"{REGISTRY}/", typed="y\n")
    pushes = [f"docker push registry.example/team/{name}:tour" for name in ("forebay", "forebay-spark")]
    assert machine.changes()[2:4] == pushes
    values = "spark.image.repository=registry.example/team/forebay-spark,spark.image.tag=tour"
    assert f"{values},spark.image.pullPolicy=Always" in machine.installation()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "server", "typed"),
    [("tunnel", "https://127.0.0.1:6443", "n\n"), ("kind-of-production", "https://k8s.example", "")],
)
def test_cluster_that_is_not_local_is_unchanged_without_consent(machine, name, server, typed):
    machine.use(name, server)
    assert "[y/N]" in machine.run(REGISTRY, typed=typed, status=1)
    assert machine.changes() == []


@pytest.mark.slow
def test_missing_programs_are_named_together(machine):
    machine.programs -= {"kubectl", "helm"}
    printed = machine.run("--builder=", status=1)
    assert re.search("kubectl is not on.*helm is not on.*docker, podman or buildah", printed, re.DOTALL)


@pytest.mark.slow
def test_builder_that_does_not_run_is_named(machine):
    machine.answer("docker info", status=1)
    assert "`docker info` failed" in machine.run(status=1)


@pytest.mark.slow
def test_missing_context_is_named(machine):
    machine.answer("kubectl config view", status=1)
    assert "kubectl has no cluster" in machine.run(status=1)


@pytest.mark.slow
def test_all_that_a_cluster_lacks_is_named_before_any_change(machine):
    machine.programs.remove("kind")
    machine.answer("helm version", "v3.9.4+gdbc6d8e")
    machine.answer("kubectl version", json.dumps({"serverVersion": {"gitVersion": "v1.29.15"}}))
    machine.has("storageclasses", body("StorageClass", "slow"))
    machine.has("nodes", node(memory="2Gi"))
    assert re.search("kind is not on.*v3.9.4.*v1.29.15.*storage class.*2.0 GiB", machine.run(status=1), re.DOTALL)
    assert machine.changes() == []


@pytest.mark.slow
def test_unknown_kind_of_cluster_needs_a_registry(machine):
    machine.use("production", "https://k8s.example")
    assert "make tour REGISTRY=" in machine.run("--yes", status=1)
    assert machine.changes() == []


@pytest.mark.slow
def test_each_installation_that_the_tour_would_disturb_is_named(machine):
    operators = operator("tour"), operator("a", namespaces=["tour"]), operator("b", clusterWide=True)
    machine.has("configmaps -A", *operators, operator("c", allNamespaces=True), operator("harmless"))
    machine.has("crds", *crds()[1:])
    machine.has("forebay -n tour", body("Store", "mine"))
    machine.has("pvc,secrets -n tour", body("PersistentVolumeClaim", "data"))
    machine.has("secrets -n tour", body("Secret", "release"))
    printed = machine.run(status=1)
    assert re.findall(r"operator in (\w+)", printed) == ["tour", "a", "b", "c"]
    assert "CRDs of another version" in printed
    assert "PersistentVolumeClaim/data, Secret/release, Store/mine" in printed
    assert machine.changes() == []


@pytest.mark.slow
def test_crds_of_another_release_and_an_existing_namespace_are_not_taken_over(machine):
    machine.has("configmaps -A", operator("forebay"))
    machine.has("crds", *crds(**{"meta.helm.sh/release-name": "forebay"}))
    machine.has("namespace lab", body("Namespace", "lab"))
    machine.run("--namespace=lab", "--images", "a:1", "b:1")
    assert machine.installation().endswith("--set crds.enabled=false")
    assert '"createsCrds": "false"' in machine.read("input")
    assert '"Namespace"' not in machine.read("input")
    assert "-n tour" not in machine.read("calls")


@pytest.mark.slow
def test_second_tour_asks_for_a_cleanup(machine):
    machine.had_a_tour(created=True)
    assert "make tour-clean" in machine.run(status=1)
    assert machine.changes() == []


@pytest.mark.slow
@pytest.mark.parametrize(
    ("argument", "ready", "engine"),
    [
        ("--namespaces=default,tour", 1, "SparkApplication"),
        ('--namespaces=""', 1, "SparkApplication"),
        ("--namespace-selector=spark=yes", 1, "SparkApplication"),
        ("--namespace-selector=spark=no", 1, "Job"),
        ("--namespaces=detour", 1, "Job"),
        ("--namespaces=tour", 0, "Job"),
    ],
)
def test_engine_is_job_unless_a_spark_operator_watches_the_namespace(machine, argument, ready, engine):
    spec = {"template": {"spec": {"containers": [{"args": ["controller", "start", argument]}]}}}
    machine.has("deployments -A", body("Deployment", "spark", spec=spec, status={"readyReplicas": ready}))
    machine.has("namespaces -l spark=yes", body("Namespace", "tour"))
    printed = machine.run("--images", "a:1", "b:1")
    is_job = engine == "Job"
    assert ("No Spark operator watches" in printed) is is_job
    assert ("engine: Job" in machine.read("input")) is is_job
    assert ("kubectl apply -n tour -f examples/tour/spark/compaction.yaml" in machine.changes()) is not is_job


@pytest.mark.slow
def test_steps_of_the_page_are_explained_and_run_until_one_fails(machine):
    machine.answer("kubectl forebay store consume", status=1)  # the first command of a pipeline
    printed = machine.run("--images", "a:1", "b:1", status=1)
    commands = shell_script("tour", "Create the five services") + shell_script("tour", "Call each service")
    assert re.findall(r"^\$ (.*)", printed, re.MULTILINE)[1:] == commands.splitlines()[:7]
    assert "The Shovels move the last two orders" in printed
    assert "make tour-clean" in printed
    assert '"app.kubernetes.io/created-by": "forebay-tour"' in machine.read("input")
    assert '"createsCrds": "true"' in machine.read("input")


@pytest.mark.slow
def test_cleanup_runs_the_whole_section_if_the_tour_created_everything(machine):
    machine.had_a_tour(created=True)
    machine.run("--clean")
    assert machine.changes() == shell_script("tour", "Clean up").splitlines()


def test_cleanup_keeps_the_namespace_and_the_crds_that_were_there_before(machine):
    machine.had_a_tour(created=False)
    machine.run("--clean")
    assert machine.changes()[3:] == ["kubectl delete configmap forebay-tour -n tour"]


@pytest.mark.quick("forebay -A")
@pytest.mark.parametrize("query", ["configmaps -A", "forebay -A"])
def test_cleanup_keeps_crds_that_a_later_installation_uses(machine, query):
    machine.had_a_tour(created=True)
    machine.has(query, operator("forebay"))
    machine.run("--clean")
    assert machine.changes()[3:] == ["kubectl delete namespace tour"]


@pytest.mark.slow
@pytest.mark.parametrize("options", [["--clean"], ["--images", "a:1", "b:1"]], ids=["cleanup", "checks"])
def test_discovery_cache_from_before_the_crds_is_not_used(machine, options):
    if "--clean" in options:
        machine.had_a_tour(created=True)
    machine.has("crds", *crds())
    machine.answers["kubectl get forebay -n tour"] = 'test -d "$KUBECACHEDIR"; exit'
    machine.run(*options)
    assert "kubectl get forebay -n tour" in machine.read("calls")


@pytest.mark.quick("resource")
@pytest.mark.parametrize(
    ("query", "found", "changes"),
    [
        ("all,pvc,secrets,configmaps", body("ConfigMap", "kube-root-ca.crt"), ["kubectl delete namespace tour"]),
        ("all,pvc,secrets,configmaps", body("PersistentVolumeClaim", "data-shop-store-0"), []),
        ("forebay", body("Store", "shop"), []),
    ],
    ids=["empty", "volume", "resource"],
)
def test_cleanup_without_a_record_deletes_its_namespace_only_if_that_is_empty(machine, query, found, changes):
    labels = {"app.kubernetes.io/created-by": "forebay-tour"}
    machine.has("namespace tour", body("Namespace", "tour", {"labels": labels}))
    machine.has("crds", *crds())
    machine.has(f"{query} -n tour", found)
    machine.run("--clean")
    assert machine.changes() == changes


def test_cleanup_leaves_an_installation_that_the_tour_did_not_make(machine):
    machine.has("configmaps -A", operator("tour"))
    assert "has installed nothing" in machine.run("--clean")
    assert machine.changes() == []


@pytest.mark.slow
def test_cleanup_stops_for_a_resource_that_the_user_added(machine):
    machine.had_a_tour(created=True)
    machine.has("forebay -n tour", body("Store", "shop"), body("Store", "mine"))
    assert "did not create Store/mine in" in machine.run("--clean", status=1)
    assert machine.changes() == []


@pytest.mark.slow
def test_cleanup_stops_for_the_volume_of_a_resource_that_the_user_added(machine):
    machine.had_a_tour(created=True)
    machine.has("pvc -n tour", body("PersistentVolumeClaim", "data-mine-store-0"))
    assert "did not create PersistentVolumeClaim/data-mine-store-0 in" in machine.run("--clean", status=1)
    assert machine.changes() == []


@pytest.mark.slow
def test_cleanup_keeps_its_namespace_if_the_user_added_a_workload(machine):
    machine.had_a_tour(created=True)
    expected = body("ConfigMap", "forebay-tour"), body("ConfigMap", "kube-root-ca.crt")
    owned = body("Pod", "driver", {"ownerReferences": [{"kind": "SparkApplication"}]})
    machine.has("all,pvc,secrets,configmaps -n tour", *expected, owned, body("Deployment", "mine"))
    assert "stays, because the tour did not create Deployment/mine.\n" in machine.run("--clean")
    assert machine.changes()[4:] == ["kubectl delete configmap forebay-tour -n tour"]


def test_cleanup_asks_before_it_changes_a_cluster_that_is_not_local(machine):
    machine.had_a_tour(created=True)
    machine.use("production", "https://k8s.example")
    assert "[y/N]" in machine.run("--clean", typed="\n", status=1)
    assert machine.changes() == []


def test_compaction_has_the_name_for_which_the_tour_of_0_6_0_waits():
    assert "\n  name: merge\n" in (CHECKOUT / "examples/tour/spark/compaction.yaml").read_text()
