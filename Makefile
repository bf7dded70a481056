.DEFAULT_GOAL := help
SHELL := /bin/bash
PYTHON ?= $(or $(shell command -v python$$(cat .python-version)),python3)
VENV  := .venv
BIN   := $(VENV)/bin
SCALE ?= 1
# Only from the command line, because a shell may export these names for other purposes.
TIER := quick
NAME :=
# Parallel test processes: more than there are cores, since many tests wait for other programs.
# The quick tests seldom wait, and each process takes many seconds to import them, so a small machine runs only two.
QUICK_WORKERS = $(or $(WORKERS),$(if $(filter 1 2,$(shell getconf _NPROCESSORS_ONLN)),2,4))
SLOW_WORKERS = $(or $(WORKERS),4)
# Seconds that a test may take.
PYTEST_TIMEOUT ?= $(shell expr 300 '*' $(SCALE))
export SCALE PYTEST_TIMEOUT
# Tests start hundreds of processes, each of which would compile the same modules.
unexport PYTHONDONTWRITEBYTECODE
VERSION := $(shell sed -n 's/^version = "\([^"]*\)".*/\1/p' pyproject.toml)
REGISTRY ?= localhost
# Image names must be in lower case, unlike the names of git repositories.
IMAGE_PREFIX := $(shell tr '[:upper:]' '[:lower:]' <<< '$(REGISTRY)')
IMAGE ?= $(IMAGE_PREFIX)/forebay:$(VERSION)
SPARK_IMAGE ?= $(IMAGE_PREFIX)/forebay-spark:$(VERSION)
# VERSION=COMMIT for each release, oldest first.
RELEASES = $(shell sed -n '/^[0-9]/s/  */=/p' tests/releases.txt)
# $(call commit_of,X) is the commit of the released version X. Any other git revision stays as it is.
commit_of = $(or $(patsubst $(1)=%,%,$(filter $(1)=%,$(RELEASES))),$(1))
LAST_RELEASE = $(lastword $(subst =, ,$(RELEASES)))
DIST ?= build/dist
HELM ?= helm
# Builds the image: docker, podman or buildah, whichever is installed.
BUILDER ?= $(firstword $(notdir $(shell command -v docker podman buildah)))
# Those of a release. A platform other than the builder's own needs QEMU.
PLATFORMS ?= linux/amd64,linux/arm64
SERVICE_BUILD = --target service $(if $(BASE),--build-arg BASE=$(BASE)) -f Containerfile .
SPARK_BUILD = --target spark $(if $(SPARK_BASE),--build-arg SPARK_BASE=$(SPARK_BASE)) $(if $(S3),--build-arg S3=$(S3)) \
	$(if $(MICROMAMBA),--build-arg MICROMAMBA=$(MICROMAMBA)) -f Containerfile .

$(VENV)/.created:
	@$(PYTHON) -c 'import sys; sys.exit(sys.version_info < (3, 15))' \
		|| { echo "Forebay needs Python 3.15 or later: name one, as in make PYTHON=/usr/local/bin/python3" >&2; exit 1; }
	@echo "Creating $(VENV)"
	@$(PYTHON) -m venv $(VENV)
	@$(BIN)/python -m pip --quiet --disable-pip-version-check install 'uv==0.14.1'
	@# PySpark is published without a wheel, and building one would compress 400 MB of jars again.
	@printf '[bdist_wheel]\ncompression = stored\n' > $(VENV)/setuptools.cfg
	@touch $@

# With --inexact, no target removes the packages of another.
SYNC = DIST_EXTRA_CONFIG="$(abspath $(VENV))/setuptools.cfg" UV_PROJECT_ENVIRONMENT=$(VENV) $(BIN)/uv sync --frozen --inexact \
	--python $(BIN)/python
$(VENV)/.ready: PACKAGES := --extra dev
$(VENV)/.ready-demo: PACKAGES := --group demo
$(VENV)/.ready-commands: PACKAGES :=
$(VENV)/.ready $(VENV)/.ready-demo $(VENV)/.ready-commands: pyproject.toml uv.lock | $(VENV)/.created
	@echo "Installing the dependencies into $(VENV)"
	@$(SYNC) $(PACKAGES) --dry-run --no-build --no-install-project --no-install-package pyspark 2>&1 \
		| sed -n 's/.*Distribution .\([^ ]*\) .*no binary distribution.*/\1 $(NO_WHEEL)/p' >&2
	@$(SYNC) $(PACKAGES)
	@touch $@

NO_WHEEL := has no wheel for this Python and platform, so it is compiled. That takes minutes, and needs C and C++ compilers, \
	the Python headers and, for some packages, Rust and OpenSSL.

SELECTION = $(if $(AREA),--area='$(AREA)') $(ARGS)
E2E_TESTS = FOREBAY_IMAGE=$(IMAGE) FOREBAY_SPARK_IMAGE=$(SPARK_IMAGE) $(BIN)/pytest --durations=15 tests/e2e $(SELECTION)
# With FEW_EXAMPLES=1, property tests get a tenth of their examples.
TESTS_quick = FEW_EXAMPLES=$(or $(FEW_EXAMPLES),1) $(BIN)/pytest --numprocesses $(QUICK_WORKERS) -m quick $(SELECTION)
TESTS_slow = $(BIN)/pytest --numprocesses $(SLOW_WORKERS) -m slow $(SELECTION)
TESTS_long = $(BIN)/pytest --numprocesses $(SLOW_WORKERS) -m long $(SELECTION) \
	$(if $(AREA),|| { [[ $$? == 5 ]] && echo "This area has no such long tests"; })

# `make help-all` prints each line that begins with ##@ as a heading, and the text after ## as a target's description.
# `make help` prints only the first section.
##@ Everyday work

.PHONY: venv
venv: $(VENV)/.ready ## Install all dependencies from uv.lock into the virtual environment

.PHONY: run
run: venv-demo ## See the whole system work: orders reach a worker and a table, and all five services are called
	@$(BIN)/python examples/pipeline/demo.py

.PHONY: test
test: venv ## Run the quick tests; TIER=slow or TIER=long runs another tier, and AREA=router only one area
	$(or $(TESTS_$(TIER)),$(error TIER is '$(TIER)': use quick, slow or long))

.PHONY: format
format: venv ## Format the code
	$(BIN)/ruff format .
	$(BIN)/ruff check --fix-only --quiet .

.PHONY: check
check: venv manual ## Check format, lint, types, layers, protos, generated files and the manual
	$(BIN)/ruff format --check .
	$(BIN)/ruff check .
	$(BIN)/codespell
	$(BIN)/mypy
	$(BIN)/lint-imports --no-cache
	$(BIN)/buf lint protos
	$(BIN)/python protos/generate.py --check
	$(BIN)/python charts/forebay/generate_crds.py --check
	$(BIN)/python docs/_generate/generate_version.py --check
	$(BIN)/python docs/_generate/generate_resources.py --check
	$(BIN)/python docs/_generate/generate_cli.py --check
	$(BIN)/python docs/_generate/generate_grpc.py --check
	$(BIN)/python docs/_generate/generate_python_api.py --check
	$(BIN)/python docs/_generate/generate_chart.py --check
	$(BIN)/python docs/_generate/generate_chart_values.py --check
	$(BIN)/python docs/_generate/generate_from_innfeed.py --check
	$(BIN)/python docs/_generate/generate_queue_settings.py --check
	$(BIN)/python docs/_generate/generate_memory.py --check
	$(BIN)/python docs/_generate/generate_performance_chart.py --check

.PHONY: protos
protos: venv ## Generate services/forebay/pb from protos/
	$(BIN)/python protos/generate.py

.PHONY: crds
crds: venv ## Generate the custom resource definitions of the chart
	$(BIN)/python charts/forebay/generate_crds.py

.PHONY: docs
docs: venv ## Generate the reference pages and the performance chart of docs/, and copy the version
	$(BIN)/python docs/_generate/generate_version.py
	$(BIN)/python docs/_generate/generate_resources.py
	$(BIN)/python docs/_generate/generate_cli.py
	$(BIN)/python docs/_generate/generate_grpc.py
	$(BIN)/python docs/_generate/generate_python_api.py
	$(BIN)/python docs/_generate/generate_chart.py
	$(BIN)/python docs/_generate/generate_chart_values.py
	$(BIN)/python docs/_generate/generate_from_innfeed.py
	$(BIN)/python docs/_generate/generate_queue_settings.py
	$(BIN)/python docs/_generate/generate_memory.py
	$(BIN)/python docs/_generate/generate_performance_chart.py

.PHONY: manual
manual: venv ## Build the manual into build/manual; a broken link is an error
	NO_MKDOCS_2_WARNING=1 $(BIN)/mkdocs build

.PHONY: mutate
mutate: venv ## Count the mistakes that the tests would notice in the lines that differ from BASE
	@PYTHONPATH="$(CURDIR)/tests" $(BIN)/python -m support.mutation $(PATHS) --base '$(call commit_of,$(or $(BASE),$(LAST_RELEASE)))' \
		--count '$(or $(COUNT),40)' --seed "$(or $(SAMPLE),$$(git rev-parse HEAD))" --workers $(QUICK_WORKERS) $(ARGS)

.PHONY: bench
bench: venv ## List the benchmarks; NAME=store runs one, with the options in ARGS
	@PATH="$(abspath $(BIN)):$$PATH" tests/bench/run.sh '$(NAME)' $(ARGS)

# Only from the command line, because many shells export a NAMESPACE or a REGISTRY for other purposes.
NAMESPACE := tour
TOUR_REGISTRY = $(if $(filter command,$(origin REGISTRY)),$(filter-out localhost,$(IMAGE_PREFIX)))
TOUR = PATH="$(abspath $(BIN)):$$PATH" python examples/tour/runner --namespace '$(NAMESPACE)'

.PHONY: tour
tour: venv-commands ## Build the images, and run docs/tour.md on the current cluster: kind, minikube, k3d, or any other with REGISTRY
	@$(TOUR) --builder '$(BUILDER)' --registry '$(TOUR_REGISTRY)' $(if $(VALUES),--values '$(VALUES)') $(ARGS)

.PHONY: tour-clean
tour-clean: venv-commands ## Remove what `make tour` created in that cluster
	@$(TOUR) --clean $(ARGS)

.PHONY: clean
clean: ## Remove caches and the virtual environment
	rm -rf $(VENV) .mypy_cache .ruff_cache .pytest_cache .hypothesis .forebay build

.PHONY: help help-all
help-all: ## List all targets, also those for clusters, images and releases
help help-all:
	@awk -F ':.*## ' '/^##@ / {if ("$@" == "help" && sections++) exit; printf "\n%s\n", substr($$0, 5)} \
		/^[a-z][a-z0-9-]*:.*## / {printf "  make %-20s %s\n", $$1, $$2}' Makefile

##@ More tests

.PHONY: test-package
test-package: venv ## Install the distributions from wheels and git URLs outside the checkout, without the lock file, and run them
	$(BIN)/pytest tests/package $(SELECTION)

.PHONY: test-newest-tables
test-newest-tables: venv ## Run the unit tests of the tables with the newest libraries that forebay-spark allows
	echo forebay-client | $(BIN)/uv pip install --quiet --python $(BIN)/python --upgrade --target $(VENV)/newest \
		--requirements spark/pyproject.toml --excludes -
	PYTHONPATH="$(abspath $(VENV))/newest" FEW_EXAMPLES=1 $(BIN)/pytest --numprocesses $(QUICK_WORKERS) -m 'not long' tests/unit/spark

##@ Optional installations

.PHONY: venv-commands
venv-commands: $(VENV)/.ready-commands ## Install only what `forebay` and `kubectl forebay` need

.PHONY: venv-demo
venv-demo: $(VENV)/.ready-demo

.PHONY: s3-libraries
s3-libraries: venv ## Download hadoop-aws and the AWS SDK (690 MB) into ~/.cache/forebay, for s3a:// URIs and their tests
	$(BIN)/python -m forebay_spark.runtime.s3_libraries

##@ Test cluster

.PHONY: cluster
cluster: ## Start a single-node Kubernetes on this machine (root; see docs/contributing/testing.md)
	@tests/cluster/up.sh

.PHONY: test-images
test-images: venv
	@UV=$(BIN)/uv tests/cluster/images.sh $(IMAGE) $(SPARK_IMAGE)

.PHONY: cluster-images
cluster-images: test-images ## Build IMAGE and SPARK_IMAGE without a registry, and load them into that cluster
	@for image in $(IMAGE) $(SPARK_IMAGE); do \
		tests/cluster/load-image.sh $$image && tests/cluster/released-image.sh $$image $(LAST_RELEASE) || exit; done

.PHONY: e2e
e2e: venv ## Run the end-to-end tests on the cluster of KUBECONFIG, which has IMAGE and SPARK_IMAGE
	$(E2E_TESTS)

.PHONY: cluster-down
cluster-down: ## Stop that cluster and delete its data
	@tests/cluster/down.sh

##@ Extended tests, which a release requires

EXTENDED := test-explore test-threads test-schedules test-deliveries test-workloads fuzz conformance test-delta-spark soak test-peers test-lockdown

.PHONY: test-extended
test-extended: ## Run everything that a release requires besides .ci/run and its part long; takes hours (root)
	$(MAKE) --jobs=1 --keep-going $(EXTENDED)

.PHONY: soak
soak: venv ## Run the telemetry example, AMQP and MQTT clients and an Outfeed for 20 minutes; memory, descriptors and disk use must level off
	cd tests && "$(abspath $(BIN))/python" -m bench.soak $(ARGS)

.PHONY: test-peers
test-peers: venv ## Run the tests marked `extended`: against Traefik, Envoy, rabbitmqadmin, Telegraf and Flux
	tests/support/peers/scripts/install-monitors.sh
	tests/support/peers/scripts/install-ingresses.sh
	$(BIN)/pytest --numprocesses $(SLOW_WORKERS) -m extended $(SELECTION)

.PHONY: test-lockdown
test-lockdown: cluster cluster-images ## Run the tour with enforced NetworkPolicies, and lose a node, on a test cluster that it starts and deletes (root)
	. tests/cluster/lib.sh && trap tests/cluster/down.sh EXIT && KUBECONFIG=$$DIR/admin.conf $(E2E_TESTS) -m extended

.PHONY: test-schedules
test-schedules: venv ## Simulate COUNT fault schedules of a mirrored Store (default 10,000), from the seed FIRST
	cd tests && "$(abspath $(BIN))/python" -m support.store.simulation.schedule $(or $(FIRST),0) $(or $(COUNT),10000)

.PHONY: test-deliveries
test-deliveries: venv ## Simulate conduit's `deliver` under faults with COUNT seeds (default 10,000), from the seed FIRST
	cd tests && "$(abspath $(BIN))/python" -m support.conduit.simulation $(or $(FIRST),0) $(or $(COUNT),10000)

WORKLOAD_AREAS = $(or $(AREA),store outfeed announcer router conduit redis system)

.PHONY: test-workloads
test-workloads: $(WORKLOAD_AREAS:%=workloads-%) ## Run COUNT workloads (Store 200, system 100, others 50) from the seed FIRST; AREA selects one (root)

.PHONY: workloads-store
workloads-store: venv
	cd tests && "$(abspath $(BIN))/python" -m support.store.workload $(or $(FIRST),0) $(or $(COUNT),200)

.PHONY: workloads-system
workloads-system: venv
	cd tests && "$(abspath $(BIN))/python" -m support.workload.system $(or $(FIRST),0) $(or $(COUNT),100) $(AGAINST)

.PHONY: workloads-redis
workloads-redis: venv
	cd tests && "$(abspath $(BIN))/python" -m support.workload.redis_operations $(or $(FIRST),0) $(or $(COUNT),50)

workloads-%: venv
	cd tests && "$(abspath $(BIN))/python" -m support.workload $* $(or $(FIRST),0) $(or $(COUNT),50)

.PHONY: test-explore
test-explore: venv ## Run the property tests with new random examples, ten times as many
	EXPLORE=1 PYTEST_TIMEOUT=3000 $(BIN)/pytest --numprocesses $(SLOW_WORKERS) -m hypothesis -o faulthandler_timeout=0

.PHONY: test-threads
test-threads: venv ## Run the quick tests with a delay before each call in a thread, which reveals a test that does not wait for one
	$(TESTS_quick) --delay-threads=0.02

.PHONY: test-delta-spark
test-delta-spark: venv ## Read and change an archive's table with delta-spark; needs Maven Central
	PYTHONPATH="$(CURDIR)/tests" $(BIN)/python -m support.programs.applications.delta_spark

.PHONY: conformance
conformance: venv ## Run the test suites of AMQP clients against a Store (root); SUITES selects, BROKER=rabbitmq compares
	cd tests && "$(abspath $(BIN))/python" -m conformance $(if $(BROKER),--broker $(BROKER)) $(ARGS) $(SUITES)

# atheris has no build for Python 3.15, so it gets a copy of the source whose imports are not lazy.
.PHONY: fuzz
fuzz: venv ## Fuzz each parser with INPUTS inputs (default a million); TARGETS selects from tests/fuzz/targets.py
	@rm -rf build/fuzz-source && mkdir -p build/fuzz-source
	@cp -r services/forebay $(VENV)/lib/*/site-packages/forebay-*.dist-info build/fuzz-source
	@grep -rl --include='*.py' '^lazy ' build/fuzz-source | xargs sed -i 's/^lazy //'
	@$(BIN)/uv export --quiet --frozen --no-hashes --no-emit-project --extra dev --output-file build/fuzz-source/requirements.txt
	PYTHONPATH=build/fuzz-source:spark:tests $(BIN)/uv run --quiet --no-project --isolated --python 3.14 --with atheris \
		--with-requirements build/fuzz-source/requirements.txt python -m fuzz $(or $(INPUTS),1000000) $(TARGETS)

##@ Images and releases

.PHONY: image
image: ## Build the container image IMAGE, from the base image BASE and for IMAGE_PLATFORM if given
	$(BUILDER) build -t $(IMAGE) $(IMAGE_PLATFORM:%=--platform %) $(SERVICE_BUILD)

.PHONY: image-spark
image-spark: ## Build the image of the Spark jobs SPARK_IMAGE, from SPARK_BASE if given; S3=true adds hadoop-aws
	$(BUILDER) build -t $(SPARK_IMAGE) $(IMAGE_PLATFORM:%=--platform %) $(SPARK_BUILD)

.PHONY: dist
dist: venv ## Build the three wheels, and a chart that uses the images of REGISTRY, into build/dist
	for project in . services spark; do $(BIN)/uv build --quiet --wheel --out-dir $(DIST) $$project || exit; done
	copy=$$(mktemp -d) && trap 'rm -rf "$$copy"' EXIT && cp -r charts/forebay "$$copy" \
		&& for file in values.yaml README.md; do \
			sed 's|localhost/forebay|$(IMAGE_PREFIX)/forebay|' charts/forebay/$$file > "$$copy/forebay/$$file" || exit; done \
		&& $(HELM) package "$$copy/forebay" --destination $(DIST)

# $(call build,NAME,BUILD ARGUMENTS) builds an image for all PLATFORMS, and $(call push,...) with the same arguments pushes it.
ifeq ($(notdir $(lastword $(BUILDER))),docker)
# Docker cannot always store an image of several platforms, so the push takes it from the build cache.
build = $(BUILDER) buildx build --platform $(PLATFORMS) --output type=cacheonly $(2)
push = $(BUILDER) buildx build --platform $(PLATFORMS) --push -t $(1) $(2)
else
# A build adds to an existing list, so each run gets new ones.
RUN_ID := $(shell date +%s%N)
list = localhost/release-$(RUN_ID)/$(notdir $(1))
build = $(BUILDER) build --platform $(PLATFORMS) --manifest $(list) $(2)
push = $(BUILDER) manifest push --all --rm $(list) docker://$(1)
endif

# A version is published only once, so nothing is pushed until everything is built.
# The chart refers to exactly these names. It is pushed last, so that it never names a missing image.
.PHONY: release
release: override IMAGE = $(IMAGE_PREFIX)/forebay:$(VERSION)
release: override SPARK_IMAGE = $(IMAGE_PREFIX)/forebay-spark:$(VERSION)
release: S3 = true
release: release-arguments dist ## Build everything for TAG, and then push the images and the chart to REGISTRY
	$(call build,$(IMAGE),$(SERVICE_BUILD))
	$(call build,$(SPARK_IMAGE),$(SPARK_BUILD))
	$(call push,$(IMAGE),$(SERVICE_BUILD))
	$(call push,$(SPARK_IMAGE),$(SPARK_BUILD))
	$(HELM) push $(HELM_PUSH_FLAGS) $(DIST)/forebay-$(VERSION).tgz oci://$(IMAGE_PREFIX)/charts

.PHONY: release-arguments
release-arguments:
	@[[ $$TAG == v$(VERSION) ]] || { echo "TAG is '$$TAG': use v$(VERSION), or change the version in pyproject.toml" >&2; exit 1; }
	@[[ '$(IMAGE_PREFIX)' != localhost && -n '$(IMAGE_PREFIX)' ]] || { echo "REGISTRY is not set: use e.g. registry.example.com/team" >&2; exit 1; }
