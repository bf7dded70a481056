#!/bin/bash
# Installs the named conformance suites into the cache, unless they are there already. BIN is the project's venv/bin.
set -euo pipefail
cd "$(dirname "$0")"
tools=$BIN
. ../cluster/lib.sh
into=$CACHE/conformance
GO_MODULE=github.com/rabbitmq/amqp091-go@v1.10.0

debian_unless_found() { # program package...
  command -v "$1" >/dev/null || ../support/peers/scripts/install-debian.sh "${@:2}"
}

# once SUITE PIN COMMAND...: runs the command to fill $target, unless it has done so for the same pinned versions.
once() {
  local pin=$2 target=$into/$1
  [[ $(cat "$target/.pin" 2>/dev/null) != "$pin" ]] || return 0
  echo "Installing $1"
  rm -rf "$target"
  mkdir -p "$target"
  "${@:3}"
  echo "$pin" > "$target/.pin"
}

install_venv() {
  "$tools/uv" --quiet --no-config venv --python "$tools/python" "$target"
  "$tools/uv" --quiet --no-config pip install --python "$target" --requirement requirements.txt
}

install_sdist() { # pip-option...
  "$into/venv/bin/pip" --quiet download --no-deps --no-binary "${pin%==*}" --dest "$target" "$@" "$pin"
  tar --extract --no-same-owner --strip-components 1 --directory "$target" --file "$target"/*.tar.gz
}

python_suite() { # suite distribution pip-option...
  once venv "$(realpath "$tools/python"; cksum requirements.txt)" install_venv
  once "$1" "$(grep "^$2==" requirements.txt)" install_sdist "${@:3}"
}

install_go() (
  PATH=$PATH:$CACHE/clients/bin
  command -v go >/dev/null || ../support/peers/scripts/install-clients.sh
  cd "$target"
  go mod download $GO_MODULE
  cp -r --no-preserve=mode "$(go env GOMODCACHE)/$GO_MODULE/." .
  # This broker fixture gives two tests no connection unless the product is named RabbitMQ.
  sed -i 's/ok && server == "RabbitMQ"/ok \&\& server != ""/' integration_test.go
  # With the compiler flags of test_client_examples.py, the standard library is compiled only once.
  CGO_ENABLED=0 go test -c -vet=off -trimpath -gcflags='all=-N -l -dwarf=false' -tags integration -o "$target/tests"
)

install_amqplib() {
  debian_unless_found npm nodejs npm
  cp amqplib/package*.json "$target"
  npm ci --prefix "$target" --ignore-scripts --no-audit --no-fund --loglevel=error
}

install_spring() {
  debian_unless_found javac default-jdk-headless
  debian_unless_found mvn maven
  mvn --quiet --batch-mode --file spring/pom.xml dependency:copy-dependencies -DoutputDirectory="$target"
}

debian_unless_found ip iproute2
for suite in "$@"; do
  case $suite in
    amqp091-go) once "$suite" $GO_MODULE install_go ;;
    py-amqp) python_suite "$suite" amqp --no-build-isolation ;;
    kombu | celery) python_suite "$suite" "$suite" --no-build-isolation ;;
    aio-pika) python_suite "$suite" "$suite" ;;
    amqplib) once "$suite" "$(cksum amqplib/package-lock.json)" install_amqplib ;;
    spring) once "$suite" "$(cksum spring/pom.xml)" install_spring ;;
    *) fail "unknown suite $suite: use amqp091-go, kombu, py-amqp, aio-pika, celery, amqplib or spring" ;;
  esac
done
