# Start with `make up` and `make test`. `make help-all` lists all targets.
# With CDPATH, cd prints its directory into the output of scripts.
SHELL      := /usr/bin/env -u CDPATH /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
# WSL exports the hostname as NAME.
NAME       := $(or $(if $(WSL_DISTRO_NAME),,$(NAME)),dev)
DATA_DIR   ?= /var/lib/muster-dev/$(NAME)
VERSION    ?= $(shell scripts/version)
COMMIT     ?= $(shell git rev-parse --short=8 HEAD 2>/dev/null || echo unknown)
# The commit's date, so that builds are reproducible.
DATE       ?= $(shell TZ=UTC0 git log -1 --no-show-signature --date=format-local:%Y-%m-%dT%H:%M:%SZ --format=%cd 2>/dev/null || echo 1970-01-01T00:00:00Z)
STAMP      := github.com/musterhq/muster/internal/version
LDFLAGS    := -s -w -X $(STAMP).Version=$(VERSION) -X $(STAMP).Commit=$(COMMIT) -X $(STAMP).Date=$(DATE)
RELEASE_URL = -X github.com/musterhq/muster/cmd/muster/internal/machine.ReleaseURL=$(URL)
# dev or release; see scripts/goflags. Benchmarks measure the build that ships.
BUILD      := $(if $(filter bench%,$(MAKECMDGOALS)),release,$(or $(MUSTER_BUILD),dev))
export MUSTER_BUILD := $(BUILD)
# kubectl 1.N is module version 0.N.
KUBERNETES  = $(shell sed -n 's|.*k8s.io/kubectl v0\(\S*\).*|v1\1|p' integration/go.mod)
KUBECTL     = $(foreach m,component-base/version client-go/pkg/version,-X k8s.io/$m.gitVersion=$(KUBERNETES) -X k8s.io/$m.gitMajor=1 -X k8s.io/$m.gitMinor=$(word 2,$(subst ., ,$(KUBERNETES))))
TOOL       := scripts/tool
ISOLATE    := -exec "'$(CURDIR)/scripts/isolate'"
INPLACE    := $(foreach p,muster/store muster/api muster/cluster/v1/replica.proto muster/history/v1/journal.proto,--path proto/$p)
GENERATE   := $(TOOL) buf generate && $(TOOL) buf generate --template buf.gen.inplace.yaml $(INPLACE) && go generate ./services/apiserver/internal/endpoints/openapi ./services/apiserver/internal/endpoints/descriptors \
	./services/apiserver/internal/features/alerts/receiver/typelist ./cmd/muster/internal/{application/apply/gatewayapi,application/apply/snapshotapi,docgen} \
	./services/apiserver/internal/features/dashboard/jsonrpc/typegen ./integration/suites && scripts/dashboard run build
GENERATED  := { find proto -name '*.pb.go'; echo services/apiserver/internal/endpoints/openapi/markers.txt; echo services/apiserver/internal/endpoints/descriptors/kubernetes.binpb.gz; ls cmd/muster/internal/application/apply/{gatewayapi/standard,snapshotapi/crds}.yaml.gz; ls docs/reference/{annotations,commands,commands/*,configuration}.md; \
	ls scripts/suites.mk docs/contributing/{test-suites,benchmarks}.md; \
	find cmd/muster/internal/cli/alerts_types.go dashboard/src/api/{messages,receiverTypes}.ts services/apiserver/internal/features/dashboard/dist -type f; } | sort
# The slowest packages come first, so that they do not run alone at the end.
PACKAGES   := ./integration/sim ./cmd/muster/internal/cli ./integration/... ./...
# Two packages at a time. Their tests mostly wait, so more of them run than there are cores. The parallel tests of
# e2e/cluster need two cores, so only the dashboard's tests run with that package, during its serial tests.
E2E        := -p 2 -parallel 4 -count 1
USER_KUBECONFIG := $(KUBECONFIG)
export KUBECONFIG := $(DATA_DIR)/kubeconfig
# Where Go and Node.js are installed when the machine has none that is new enough.
export PATH := $(shell scripts/cache-dir go)/bin:$(shell scripts/cache-dir node)/bin:$(PATH)
BUILD_FLAGS := $(or $(shell scripts/goflags $(BUILD)),$(error scripts/goflags failed))
export GOFLAGS := $(strip $(subst $(BUILD_FLAGS),,$(GOFLAGS)) $(BUILD_FLAGS))
export CGO_ENABLED := 0
MAKEFLAGS += --no-print-directory

.DEFAULT_GOAL := help
.PHONY: $(shell sed -nE 's/^([a-z][a-z0-9-]*):( .*)?$$/\1/p' Makefile scripts/suites.mk)

DAILY := up down build test test-unit test-e2e test-repeat lint proto site-preview install machine setup help-all
help:
	@echo 'Start with make up and make test. Daily targets:'
	@for target in $(DAILY); do $(call DESCRIBE,$$target); done

help-all: ## List all targets, with the long suites and the benchmarks
	@$(call DESCRIBE,[a-z0-9-]+)

DESCRIBE = awk -F ':.*\#\# ' "/^$1:.*\#\# / {printf \"  %-24s %s\\n\", \$$1, \$$2}" $(MAKEFILE_LIST)

setup: ## Install Go and the Debian packages for all of CI; other targets install only what they need
	@scripts/setup @cluster @volumes @machines @clients @lint
	@$(MAKE) debian-sshd
	@echo 'setup: all dependencies are installed'

setup-go:
	@scripts/setup --go

setup-cluster setup-volumes setup-machines setup-clients setup-lint setup-vm: setup-%: setup-go
	@scripts/setup @$*

build: muster kubectl ## Build bin/muster (static, version stamped) and bin/kubectl; BUILD=release optimizes fully

modules: setup-go
	@scripts/build/download ./cmd/muster

muster: modules
	@scripts/build/log-writer build/log-writer
	@scripts/build/compile bin/muster ./cmd/muster -overlay build/log-writer/overlay.json -ldflags '$(LDFLAGS)'

kubectl: setup-go
	@scripts/build/download ./integration/cmd/kubectl
	@scripts/build/compile bin/kubectl ./integration/cmd/kubectl -ldflags '-s -w $(KUBECTL)'

example-programs: setup-go
	@go build -ldflags '-s -w' -o build/images/ ./deploy/examples/{whoami,queue}

# The examples need no module, so they compile the standard library for Muster while its modules are downloaded.
muster: example-programs

example-images: setup-cluster muster example-programs
	@scripts/build/images

images: example-images kubectl ## Build the binaries, and the images of deploy/examples into build/images

package: setup-go ## Build the .deb, .rpm, archive and install script for ARCH='amd64 arm64' into build/packages
	@OUT='$(or $(OUT),build/packages)' URL='$(URL)' VERSION='$(VERSION)' DATE='$(DATE)' LDFLAGS='$(LDFLAGS) $(RELEASE_URL)' KUBECTL='$(KUBECTL)' \
		NFPM="$$($(TOOL) -n nfpm)" scripts/build/package $(or $(PLATFORMS),$(addprefix linux/,$(or $(ARCH),amd64 arm64)))

install: setup-go ## Build the package, install it and start a cluster; ARGS='--join TOKEN' joins one; needs root
	@$(MAKE) package ARCH=$$(go env GOARCH) OUT=build/packages
	@sh build/packages/install.sh $(ARGS)

machine: build ## Build the packages and install them over SSH: ARGS='init USER@HOST...' or ARGS='add USER@HOST...'
	@KUBECONFIG='$(USER_KUBECONFIG)' bin/muster machine $(or $(ARGS),$(error machine: give ARGS='init USER@HOST' or ARGS='add USER@HOST')) --build

release: ## Build release VERSION=v1.2.3 for all platforms into build/release; see RELEASING.md
	@scripts/release '$(VERSION)' '$(or $(OUT),build/release)'

up: ## Start a local cluster (3 servers, 2 nodes), deploy the examples and query their Service
	@[ "$$(id -u)" = 0 ] || { echo 'up: a cluster and its kubeconfig need root; run sudo -s, and then make up' >&2; exit 1; }
	@$(MAKE) -j 3 example-images
	@scripts/up $(NAME) $(DATA_DIR)

down: ## Remove the local cluster and its data
	@[ -x bin/muster ] || $(MAKE) muster
	@bin/muster dev down --yes --name $(NAME) --data-dir $(DATA_DIR)

test: setup-go ## The quick unit tests, those of the changed packages and, as root, the quick start on a real cluster
	@scripts/test

test-unit: setup-go ## All unit tests and clusters in virtual time; needs only Go
	@scripts/unit-tests $@ $$(scripts/unit-packages slow) $$(scripts/unit-packages quick 2>/dev/null) -- $(ARGS)

test-unit-quick: ## The unit tests of make test
test-unit-slow: ## The unit tests that make test omits
test-unit-quick test-unit-slow: test-unit-%: setup-go
	@packages=$$(scripts/unit-packages $*); \
	scripts/build/download -test $$packages; \
	echo "Compiling and testing $$(wc -w <<<"$$packages") packages. The first result can take a minute."; \
	scripts/unit-tests $@ $$packages -- $(ARGS)

test-dashboard: ## The unit tests of the dashboard
	@scripts/dashboard test

test-grpc-examples: grpc-examples muster ## Run the Python and TypeScript programs of sdk/examples on a test cluster
	@scripts/go-test $@ long integration/thirdparty/grpcexamples -- -tags long -count 1 $(ARGS)

test-quickstart: images ## The README's quick start on a real cluster; needs root
	@scripts/go-test $@ e2e integration/e2e/quickstart -- -tags e2e -count 1 $(ARGS)

test-kernel: setup-volumes setup-machines images cni-plugins debian-sshd ## Packages against the kernel and containerd, each in its own namespaces; needs root
	@OCI_CONFORMANCE=$$($(TOOL) -n conformance) scripts/go-test $@ root agent cmd internal sdk services integration -- -tags root $(ISOLATE) -p 2 -count 1 -timeout 15m $(ARGS)

test-e2e: setup images debian-docker debian-kubectl debian-nginx released-latest browser ## End-to-end tests: real clusters, the dashboard, released data, the manual under systemd; needs root
	@scripts/go-test $@-cluster e2e integration/e2e/{cluster,dashboard} -- -tags e2e $(E2E) -timeout 25m $(ARGS) || failed=1; \
	EXCEPT='e2e/(cluster|dashboard|quickstart)/' scripts/go-test $@ e2e integration/api integration -- -tags e2e $(E2E) -timeout 25m $(ARGS); exit $${failed:-0}

lint: setup-go lint-clients ## Lint and type-check every Go, TypeScript and Python file, the protos and the workflow
	@scripts/lint

lint-clients: setup-lint grpc-examples
	@scripts/check/clients

check-compatibility: setup-go ## Fail if the SDK, protos, commands or flags break a program that follows the release's manual
	@scripts/check/compatibility

check-size: muster ## Fail if bin/muster exceeds its budget in scripts/check/budgets.txt
	@scripts/check/size

proto: setup-go ## Regenerate the protobuf code, the OpenAPI markers, the command reference and the dashboard's assets
	$(GENERATE)

export-protos: OUT = build/protos
export-protos: setup-go ## Copy the protos, with the Kubernetes types that they carry, into OUT=build/protos
	@scripts/build/kubernetes-protos '$(OUT)'
	@(cd proto && tar -c muster/*/*/*.proto) | tar -x -C '$(OUT)'
	@echo 'export-protos: wrote $(OUT)'

grpc-examples: setup-clients ## Generate and compile the Python and TypeScript programs of sdk/examples
	@$(MAKE) export-protos OUT=build/protos
	@sdk/examples/python/generate build/protos
	@scripts/build/npm sdk/examples/typescript run generate -- '$(CURDIR)/build/protos'
	@scripts/build/npm sdk/examples/typescript run build

check-generated: setup-go ## Fail if a generated file is out of date
	@before=$$($(GENERATED) | xargs sha256sum); \
	$(GENERATE); \
	[ "$$before" = "$$($(GENERATED) | xargs sha256sum)" ] || \
	{ echo 'check-generated: generated files are out of date; run `make proto` and commit the result'; git diff --stat -- $$($(GENERATED)); exit 1; }
	@for module in . integration; do (cd $$module && GOWORK=off go mod tidy -diff >/dev/null) || \
	{ echo "check-generated: $$module/go.mod is not tidy; run GOWORK=off go mod tidy there"; exit 1; }; done
	@echo 'check-generated: up to date'

site: ## Build the manual as a website into build/site, and fail on dead links; SITE_BASE=/muster/ sets its URL path
	@scripts/build/npm site run build

site-preview: site ## Build the website and serve it on port 4173
	@scripts/build/npm site run preview

recording: example-images ## Record docs/images/terminal.svg on a temporary cluster; needs root
	@command -v python3 >/dev/null || scripts/setup python3
	@PATH='$(CURDIR)/bin':$$PATH scripts/isolate python3 site/recording/record.py docs/images/terminal.svg

browser:
	@command -v "$${CHROMIUM:-chromium}" >/dev/null || scripts/setup chromium
	@scripts/dashboard

debian-docker:
	@scripts/debian/unpack docker docker.io iptables

debian-kubectl:
	@scripts/debian/file kubernetes-client usr/bin/kubectl

debian-nginx:
	@scripts/debian/file nginx usr/sbin/nginx

debian-servers:
	@scripts/debian/unpack servers postgresql-15 postgresql-client-15 redis-server redis-tools nginx

debian-sshd:
	@scripts/debian/unpack sshd openssh-server libwrap0

released-latest: setup-go
	@scripts/released "$$(awk '/^v/ {commit = $$2} END {print commit}' scripts/releases.txt)" >/dev/null

cni-plugins:
	@GOWORK=off GOBIN='$(CURDIR)/build/cni' go install github.com/containernetworking/plugins/plugins/{main/bridge,ipam/host-local,meta/portmap}@v1.10.0

include scripts/suites.mk
