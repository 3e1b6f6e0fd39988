# The variables and prerequisites of the suites in integration/suites.yaml, and the targets that run several suites.
.PHONY: $(shell sed -nE 's/^([a-z][a-z0-9-]*):( .*)?$$/\1/p' scripts/suites/shared.mk)

RANDOMIZED    = $$(go list -f '{{.ImportPath}} {{.Deps}} {{.TestImports}} {{.XTestImports}}' $(PACKAGES) | awk '/internal\/testing\/randtest/ {print $$1}')
SOPS         := $(CURDIR)/build/sops-3.13.1
BUILT_SUITE   = SUITE='$(abspath $(or $(SUITE),build/conformance))'
# The argument is the package to build instead of cmd/muster.
BASELINE_FLAG = $(if $(BASELINE),-baseline "$(BASELINE)=$$(scripts/released $(BASELINE) $(BUILD) $1)")
# With PROFILE=DIR, this measures a build with a profiler, and saves the profiles of each case.
BENCH         = $(if $(PROFILE),go build -ldflags '$(LDFLAGS)' -overlay integration/bench/controlplane/testdata/overlay.json -o bin/muster-profiled ./cmd/muster &&) \
	go run ./integration/cmd/bench $(if $(PROFILE),-muster bin/muster-profiled -profile '$(PROFILE)') $(call BASELINE_FLAG)
QUALIFY      := go build -o build/qualify/ ./integration/cmd/qualify && build/qualify/qualify

test-release: setup setup-vm ## Run and record the suites that every release repeats; takes two hours, needs root
	@$(QUALIFY) -set release $(ARGS)

qualify: setup setup-vm ## Run and record each suite and benchmark that this commit has not passed; ARGS=-status lists them; takes many hours, needs root
	@$(QUALIFY) $(ARGS)

test-all: ## The same as qualify, without the benchmarks
	@$(MAKE) qualify ARGS='-skip ^bench'

containers-up: containers-setup images ## Start a cluster in Docker containers: 3 API servers, 2 schedulers, 2 controller managers, 3 nodes
	@deploy/compose/up

containers-down: ## Remove the cluster in containers and its data
	@deploy/compose/down

containers-setup:
	@scripts/setup @cluster $$(deploy/compose/engine packages)

# Tests have no route to this machine's engine or to the outside, so they start an engine.
containers-engine: containers-setup
	@command -v dockerd >/dev/null || scripts/setup docker.io
	@deploy/compose/images base

debian-docker-sid: setup-machines
	@scripts/debian/unpack builders podman buildah iptables
	@integration/thirdparty/dockercompose/testdata/unpack-docker build/hosts/docker-sid

debian-alerts: debian-prometheus
	@scripts/debian/unpack alerts msmtp-mta prometheus-alertmanager

debian-prometheus:
	@scripts/debian/file prometheus usr/bin/prometheus && scripts/debian/file prometheus usr/bin/promtool && scripts/debian/file busybox-static bin/busybox

mmdebstrap:
	@scripts/setup mmdebstrap

# Tests have no network, so they cannot build the tool.
nfpm: setup-go
	@$(TOOL) -n nfpm >/dev/null
