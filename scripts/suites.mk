# The cluster in containers, and the suites and benchmarks that CI does not run. The Makefile includes this file.

containers-setup:
	@scripts/setup @cluster $$(deploy/compose/engine packages)

# Tests have no route to this machine's engine or to the outside, so they start an engine.
containers-engine: containers-setup
	@command -v dockerd >/dev/null || scripts/setup docker.io
	@deploy/compose/images base

containers-up: containers-setup images ## Start a cluster in Docker containers: 3 API servers, 2 schedulers, 2 controller managers, 3 nodes
	@deploy/compose/up

containers-down: ## Remove the cluster in containers and its data
	@deploy/compose/down

containers-check: containers-engine images ## Start the cluster in containers, inject faults and check that its removal leaves nothing; needs root
	@scripts/go-test $@ long integration/containers -- -tags long $(ISOLATE) -count 1 -timeout 15m

test-differential: setup-cluster build ## Send the same requests to Kubernetes and to Muster, and compare; needs root and micromamba
	@FORMAT=$${FORMAT:-standard-verbose} scripts/go-test $@ long integration/differential -- -tags long -count 1 -timeout 60m $(ARGS)

test-limits: setup-cluster build ## Store the largest valid objects of every kind, and check the server's memory; ARGS='-run /Deployment'; needs root
	@FORMAT=$${FORMAT:-standard-verbose} scripts/go-test $@ long integration/limits -- -tags long -count 1 -timeout 60m $(ARGS)

test-git: setup images ## Deploy from real Git servers: the tests that are too slow for CI; needs root
	@EXCEPT='git/random/' $(call E2E_LONG,integration/e2e/git)

test-git-sequences: setup-volumes images ## Play random commits, outages, undos and restores against a Git source: SEED=1 COUNT=4; needs root
	@MUSTER_TEST_SEED=$(or $(SEED),1) FORMAT=$${FORMAT:-standard-verbose} scripts/go-test $@ long integration/e2e/git/random -- \
		-tags long -count 1 -timeout 0 $(ARGS) -sequences $(or $(COUNT),4)

test-wan: setup-machines images ## Clusters behind NAT and on slow links, in a simulated internet; ARGS='-run TestNAT -keep' keeps the machines; needs root
	@scripts/setup vde-switch vde-wirefilter tcpdump
	go test -tags e2e,long -skip '^TestConformance$$' -count 1 -v -timeout 60m ./integration/e2e/wan -soak 10m $(ARGS)

test-closed: setup-machines images released-latest ## What an installed cluster exposes, and its switch to WireGuard; ARGS=-guest runs one node with IPVS under QEMU; needs root
	@$(if $(findstring -guest,$(ARGS)),$(MAKE) setup-vm && scripts/setup mmdebstrap && scripts/vm/host amd64)
	go test -tags e2e,long -count 1 -v -timeout 60m ./integration/e2e/closed $(ARGS)

test-ssh: setup-machines images debian-docker debian-sshd ## Build clusters with muster machine over OpenSSH, and interrupt each step; ARGS='-run TestFive -keep' keeps the machines; needs root
	@scripts/setup openssh-client && scripts/debian/unpack ufw ufw iptables && scripts/debian/unpack sudo sudo && scripts/debian/unpack tcsh tcsh
	go test -tags e2e,long -count 1 -v -timeout 60m ./integration/e2e/ssh $(ARGS)

bench-wan: setup-machines images ## Measure the time from a change of a node's public address until its pods are reachable; needs root
	go test -tags e2e,long -run '^$$' -bench AddressChange -benchtime 10x -timeout 20m ./integration/e2e/wan $(ARGS)

test-vm: setup setup-vm images ## IPVS, cgroup v2, project quotas and the quick start on Debian's kernel, under QEMU
	scripts/vm/test

HOSTS = go test -tags e2e,long -count 1 -parallel 2 -v -timeout 120m ./integration/e2e/hosts

test-hosts: setup setup-vm images debian-docker ## The quick start and a traffic matrix on each kind of host; ARCH=amd64 ARGS='-run Hosts/ufw' runs a part; needs root
	@scripts/setup mmdebstrap qemu-system-arm && scripts/debian/unpack ufw ufw iptables && scripts/debian/unpack firewalld firewalld dbus
	@GOWORK=off GOBIN='$(CURDIR)/build/hosts/containerd2' go install -tags no_cri github.com/containerd/containerd/v2/cmd/containerd{,-shim-runc-v2}@v2.4.2
	@for arch in $(or $(ARCH),amd64 arm64); do scripts/vm/host $$arch; GOARCH=$$arch go build -o build/hosts/whoami-$$arch ./deploy/examples/whoami; done
	@$(MAKE) package OUT=build/hosts/release >/dev/null
	$(HOSTS) -run TestHosts $(ARGS)

test-distros: setup setup-vm images ## Test how Ubuntu, RHEL, Alpine, a Raspberry Pi and Tailscale differ, with Debian's packages; needs root
	@scripts/setup mmdebstrap qemu-system-arm socat && scripts/vm/host amd64-apparmor && scripts/vm/host arm64-16k
	@scripts/debian/unpack dnf dnf rpm createrepo-c && scripts/debian/unpack needrestart needrestart && scripts/debian/unpack dnsmasq dnsmasq-base
	@SUITE=sid scripts/debian/unpack rust rust-coreutils sudo-rs
	@$(TOOL) -n nfpm >/dev/null && GOARCH=arm64 go build -ldflags '$(LDFLAGS)' -o build/hosts/muster-arm64 ./cmd/muster
	go test -tags e2e,long -count 1 -v -timeout 60m ./integration/e2e/distros $(ARGS)

qualify: setup setup-vm ## Run and record each suite and benchmark that this commit has not passed; ARGS=-status lists them; takes many hours, needs root
	@go build -o build/qualify/ ./integration/cmd/qualify && build/qualify/qualify $(ARGS)

test-all: ## The same as qualify, without the benchmarks
	@$(MAKE) qualify ARGS='-skip ^bench'

test-power: setup setup-vm ## Cut the power of a machine in QEMU that runs a cluster, and check what remains
	scripts/vm/test power

test-package: setup setup-vm images ## Install the .deb on a Debian with systemd under QEMU, use it, upgrade and remove it
	@scripts/setup mmdebstrap && scripts/vm/package

test-containers-vm: setup setup-vm images ## Test the cluster in containers with cgroup v2 and IPVS on Debian's kernel, under QEMU; slow
	@scripts/setup mmdebstrap && deploy/compose/images base
	scripts/vm/compose

test-databases test-helm test-login test-monitoring test-operators test-plugins: test-%: setup-volumes setup-machines images
	@scripts/go-test $@ long integration/thirdparty/$* -- -tags long -p 1 -count 1 -timeout 60m $(ARGS)
test-databases: database-images ## Kill the nodes of PostgreSQL, Patroni and Redis while clients write; needs root
test-helm: ## Install, upgrade, roll back and remove a chart with Helm, and apply canaries with kubectl, Helm and Flux; needs root
test-login: ## Log in with kubelogin at a local OIDC issuer; needs root
test-monitoring: debian-prometheus ## Compare the metrics history with Debian's Prometheus, and evaluate all panels, alerts and the rules in RULES=DIR; needs root
test-monitoring: ARGS += $(if $(RULES),-args -rules '$(abspath $(RULES))')
test-operators: export EXCEPT = operators/flux/
test-operators: ## Build and run third-party operators; slow, needs root
test-plugins: ## Build and run third-party CSI drivers, a device plugin, csi-sanity and crictl; slow, needs root

test-flux: setup images ## Build Flux's controllers, and follow the guide to Flux alongside a Git source; slow, needs root and flux
	@scripts/go-test $@ long integration/thirdparty/operators/flux -- -tags long -count 1 -timeout 60m $(ARGS)

debian-docker-sid: setup-machines
	@scripts/debian/unpack builders podman buildah iptables
	@integration/thirdparty/dockercompose/testdata/unpack-docker build/hosts/docker-sid

test-compose-sequences: debian-docker-sid images ## Play random commands, edits and crashes with Docker Compose and with Muster: SEED=1 COUNT=200, or SCRIPT='...'; needs root and docker-compose
	@FORMAT=$${FORMAT:-standard-verbose} scripts/go-test $@ long integration/thirdparty/dockercompose -- -tags long -parallel 8 -count 1 -timeout 180m \
		-run TestSequences $(ARGS) -seed $(or $(SEED),1) -sequences $(or $(COUNT),200) -script '$(SCRIPT)'

test-compose-applications: debian-docker-sid images ## Use, edit, update, crash, stop, reboot and restore real applications with Docker Compose and with Muster; ONLY=redis; needs root and docker-compose
	@scripts/setup mmdebstrap && integration/thirdparty/dockercompose/testdata/applications/images/base
	@FORMAT=$${FORMAT:-standard-verbose} scripts/go-test $@ long integration/thirdparty/dockercompose -- -tags long -count 1 -timeout 60m \
		-run 'TestApplications/$(ONLY)' $(ARGS) -applications

test-docker-compose: debian-docker-sid debian-servers images ## Run the same Compose projects with Docker Compose and with Muster; needs root, docker-compose and traefik
	@FORMAT=$${FORMAT:-standard-verbose} scripts/go-test $@ long integration/thirdparty/dockercompose -- -tags long -parallel 4 -count 1 -timeout 60m \
		-skip '^Test(Sequences|Applications)$$' $(ARGS)

test-envtest: setup-cluster build ## Run other projects' envtest suites on Muster and on Kubernetes, and compare results, time and memory; ONLY=jobset; needs root and micromamba
	go test -tags long -count 1 -parallel 3 -v -bench Start -benchtime 9x -timeout 120m ./integration/thirdparty/envtest $(ARGS)

test-clients: images ## Run the Python and JavaScript clients and kopf on Muster and on Kubernetes, and compare; CLIENTS_BIN=DIR has their python3 and node; needs root and micromamba
	@scripts/build/npm integration/thirdparty/clients/testdata/javascript
	@PATH=$${CLIENTS_BIN:+$$CLIENTS_BIN:}$$PATH FORMAT=$${FORMAT:-standard-verbose} scripts/go-test $@ long integration/thirdparty/clients -- -tags long -count 1 -timeout 30m $(ARGS)

test-promql: setup-go ## Run Prometheus' PromQL test suite against the metrics history store
	GOWORK=off go -C integration/conformance/promql test -count 1 . $(ARGS)

test-repeat: setup-go ## Find flaky tests: run the quick tests COUNT=10 times with new seeds; PACKAGES=./sdk/..., RUN=REGEXP, BUSY=2 busy loops
	@scripts/suites/repeat $(if $(filter command line,$(origin PACKAGES)),$(PACKAGES))

fuzz: setup-go ## Fuzz every decoder and parser for DURATION=30s each; ONLY=Patch selects targets (make test-unit runs the seeds)
	@scripts/suites/fuzz $(or $(DURATION),30s) "$(ONLY)"

# With PROFILE=DIR, these four targets measure a build with a profiler, and save the profiles of each case.
BENCH = $(if $(PROFILE),go build -ldflags '$(LDFLAGS)' -overlay integration/bench/controlplane/testdata/overlay.json -o bin/muster-profiled ./cmd/muster &&) \
	go run ./integration/cmd/bench $(if $(PROFILE),-muster bin/muster-profiled -profile '$(PROFILE)') \
	$(if $(BASELINE),-baseline "$(BASELINE)=$$(scripts/released $(BASELINE) $(BUILD))")

bench: setup-cluster build ## Compare Muster with Kubernetes and Nomad; ARGS='-systems muster -run create -rounds 1', PROFILE=DIR; needs root and micromamba
	$(BENCH) $(ARGS)

bench-api: images ## Measure more API requests, controllers and failover; ARGS='-run create/members=1 -systems muster,kubernetes'; needs root
	$(BENCH) -suite api -systems muster $(ARGS)

bench-growth: setup-cluster build ## Measure clusters of up to 5,000 simulated agents and 150,000 pods; ARGS='-run growth'; needs root
	$(BENCH) -suite growth -rounds 1 $(ARGS)

bench-overload: setup-cluster build ## Stall, restart and overload a server with 5,000 simulated agents, and measure its recovery; ARGS='-run stall=15 -rounds 1'; needs root
	$(BENCH) -suite overload -systems muster $(ARGS)

bench-podstart: images debian-docker ## Compare pod starts with containerd alone, and a pod's cost with Docker and BASELINE=COMMIT; ARGS='-benchtime 1x'; needs root
	go test -tags e2e,long -run '^$$' -bench Pod -benchtime 3x -timeout 15m ./integration/e2e/podstart $(ARGS) \
		$(if $(BASELINE),-baseline "$(BASELINE)=$$(scripts/released $(BASELINE) $(BUILD))")

bench-install: setup-machines images ## Measure the time from the install script to a responding Service, on new machines; ARGS='-benchtime 1x'; needs root
	@$(TOOL) -n nfpm >/dev/null
	go test -tags e2e,long -run '^$$' -bench Install -benchtime 3x -timeout 20m ./integration/e2e/package \
		-baseline "$$(scripts/released "$$(awk '/^v/ {latest = $$1} END {print latest}' scripts/releases.txt)" $(BUILD))" $(ARGS)

bench-writes: setup-machines images released ## Compare what an idle machine writes to its disk with the latest release, for DURATION=1h; ARGS='-servers 3'; needs root
	go test -tags e2e,long -run '^$$' -bench Writes -benchtime 1x -timeout 0 ./integration/e2e/idle -duration $(or $(DURATION),1h) $(ARGS)

bench-failover: setup-machines images released ## Compare the time from a server's failure until new leaders are elected with the latest release; ARGS='-rounds 1'; needs root
	go test -tags e2e,long -run '^$$' -bench Failover -benchtime 1x -timeout 60m ./integration/e2e/idle $(ARGS)

bench-dashboard: images browser ## Measure the dashboard in Chromium, with 20,000 pods and 1,000 changes a second; needs root
	go test -tags e2e,long -run '^$$' -bench Dashboard -benchtime 1x -v -timeout 20m ./integration/e2e/dashboard

screenshots: images browser ## Check every screen of the dashboard with axe, and save screenshots in build/screenshots; needs root
	go test -tags e2e,long -run TestScreens -count 1 -v -timeout 30m ./integration/e2e/dashboard

bench-store: setup-go ## Compare the store with etcd; ARGS='-run put/members=3 -rounds 1'
	@scripts/setup etcd-server
	go run ./integration/cmd/bench-store $(ARGS)

bench-ingress: setup-cluster build ## Compare the ingress proxy with nginx, HAProxy, Caddy, Traefik and BASELINE=COMMIT; ARGS='-run http/64 -rounds 1'; needs root and micromamba
	@scripts/setup wrk nghttp2-client liblua5.3-0 libopentracing-c-wrapper0
	@scripts/debian/file nginx usr/sbin/nginx && scripts/debian/file haproxy usr/sbin/haproxy && scripts/debian/file caddy usr/bin/caddy
	go run ./integration/cmd/bench-ingress $(ARGS) \
		$(if $(BASELINE),-baseline "$(BASELINE)=$$(scripts/released $(BASELINE) $(BUILD) integration/cmd/bench-ingress)")

bench-volumes: setup-volumes images ## Compare the backup, restore and import of volumes with restic and tar; needs root and 8 GiB in TMPDIR
	go test -run - -bench Throughput -benchtime 1x -timeout 30m ./agent/volume/nodebackup
	go test -tags e2e,long -run - -bench Import -benchtime 1x -timeout 30m ./integration/e2e/volumes

soak: setup-volumes images ## Run pod churn, rollouts and backups for DURATION=2h, and check that resource use levels off; needs root
	go test -tags e2e,long -count 1 -v -timeout 0 ./integration/e2e/soak -duration $(or $(DURATION),2h) -samples '$(CURDIR)/build/soak.jsonl'

chaos-sim: setup-go ## Inject faults in virtual time and check linearizability; SEEDS=100, or SEED=N for one run
	@go run ./integration/cmd/chaos sim -seeds $(or $(SEEDS),100) -seed $(or $(SEED),0)

chaos: setup-volumes images ## Inject faults into real processes for DURATION=10m, test load balancer failover, and combine features; needs root
	@go run ./integration/cmd/chaos run -duration $(or $(DURATION),10m) -seed $(or $(SEED),0)
	@go run ./integration/cmd/chaos address
	@MUSTER_TEST_SEED=$(or $(SEED),random) FORMAT=standard-verbose scripts/go-test $@ long integration/sim/combined -- \
		-tags long $(ISOLATE) -count 1 -timeout 0 -args -duration $(or $(DURATION),10m)

chaos-containers: containers-engine build ## Inject faults into the cluster in containers
	@go run ./integration/cmd/chaos run -compose -duration $(or $(DURATION),10m) -seed $(or $(SEED),0)

conformance: setup-cluster $(if $(SUITE),,build) ## Run Kubernetes' conformance suite: FOCUS='\[sig-cli\]', ARGS=-plugins; SUITE=DIR reuses a build; slow, needs root
	@scripts/setup mmdebstrap
	@scripts/conformance/kubernetes -focus '$(FOCUS)' $(ARGS)

conformance-sample: setup-cluster build ## Run a sample of the conformance specs
	@scripts/setup mmdebstrap
	@scripts/conformance/kubernetes -sample

conformance-wan: setup-cluster setup-machines build ## Run the sample, or the specs in FOCUS, on a public server and two nodes behind NAT; SUITE=DIR reuses a build; needs root
	@[ -n '$(SUITE)' ] || { scripts/setup mmdebstrap && scripts/conformance/kubernetes -build; }
	SUITE='$(abspath $(or $(SUITE),build/conformance))' go test -tags e2e,long -run TestConformance -count 1 -v -timeout 60m ./integration/e2e/wan

conformance-ipvs: setup setup-vm build ## Run the sample and the Service specs, or the specs in FOCUS, with IPVS and cgroup v2 under QEMU; SUITE=DIR reuses a build; needs root
	@scripts/setup mmdebstrap && scripts/vm/host amd64 && { [ -n '$(SUITE)' ] || scripts/conformance/kubernetes -build; }
	@$(MAKE) package ARCH=amd64 OUT=build/hosts/release >/dev/null
	SUITE='$(abspath $(or $(SUITE),build/conformance))' $(HOSTS) -run TestConformance

cyclonus: setup-cluster build ## Run the Cyclonus NetworkPolicy suite; ARGS=-sample runs a subset
	@scripts/conformance/cyclonus $(ARGS)

gateway-conformance: setup-cluster build ## Run Gateway API's conformance suite; ARGS='-test.run /HTTPRouteCORS' runs a subset; needs root
	@scripts/conformance/gateway $(ARGS)

debian-alerts: debian-prometheus
	@scripts/debian/unpack alerts msmtp-mta prometheus-alertmanager

debian-prometheus:
	@scripts/debian/file prometheus usr/bin/prometheus && scripts/debian/file prometheus usr/bin/promtool && scripts/debian/file busybox-static bin/busybox

database-images: build
	@scripts/setup mmdebstrap && scripts/build/database-image
