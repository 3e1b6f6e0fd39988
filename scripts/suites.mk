# Code generated from integration/suites.yaml by go generate ./integration/suites. DO NOT EDIT.

include scripts/suites/shared.mk

conformance: setup-cluster $(if $(SUITE),,build) mmdebstrap ## Kubernetes conformance; FOCUS='\[sig-cli\]', ARGS=-plugins; SUITE=DIR reuses a build; needs root
	@scripts/conformance/kubernetes -focus '$(FOCUS)' $(ARGS)

conformance-sample: setup-cluster build mmdebstrap ## A sample of the conformance specs; needs root
	@scripts/conformance/kubernetes -sample

gateway-conformance: setup-cluster build ## Gateway API conformance; ARGS='-test.run /HTTPRouteCORS'; needs root
	@scripts/conformance/gateway $(ARGS)

cyclonus: setup-cluster build ## Cyclonus' NetworkPolicy cases, without SCTP; ARGS=-sample; needs root
	@scripts/conformance/cyclonus $(ARGS)

test-differential: setup-cluster build ## The same requests against Kubernetes; needs root, micromamba
	@FORMAT=$${FORMAT:-standard-verbose} scripts/go-test $@ long integration/differential -- -count 1 -tags long -timeout 60m $(ARGS)

test-long: ## Upgrades, key rotation, rollouts, volume backups, disk faults, random seeds and the race detector; needs root
	@scripts/stages test-random crash-points test-kernel-long test-upgrade test-{cluster,workloads,volumes}-long race

test-upgrade: setup images debian-kubectl nfpm released-latest ## Upgrades from the latest release, rollbacks, and the data of every release; needs root
	@scripts/released v0.5.0 >/dev/null
	@scripts/go-test $@ - ./integration/e2e/{upgrade,released} -- -count 1 -tags e2e,long -skip '^TestRecordCluster$$' -timeout 60m -p 2 -parallel 4 $(ARGS)

test-cluster-long: setup images debian-kubectl nfpm released-latest ## Installation, restores and key rotation; needs root
	@scripts/go-test $@ long integration/e2e/{cluster,dev,idle,install,manual,package,registry,rotate,soak,systemd,testcluster,tunnel,uninstall} -- -count 1 -tags e2e,long -timeout 60m -p 2 -parallel 4 $(ARGS)

test-workloads-long: setup images browser debian-servers debian-sshd ## Rollouts, metrics, logs and the dashboard; needs root
	@scripts/go-test $@ long integration/e2e/{dashboard,observability,rollout} -- -count 1 -tags e2e,long -skip '^TestScreens' -timeout 60m -p 2 -parallel 4 $(ARGS)

test-volumes-long: setup images ## Volume backups, moves and failover; needs root
	@scripts/go-test $@ long integration/e2e/{volumes,sequences,plugins} -- -count 1 -tags e2e,long -timeout 60m -p 2 -parallel 4 $(ARGS)

test-git: setup images ## Deployments from real Git servers; needs root
	@scripts/go-test $@ long integration/e2e/git -- -count 1 -tags e2e,long -skip '^TestSourceConverges' -timeout 60m -p 2 -parallel 4 $(ARGS)

test-git-sequences: setup-volumes images ## Random commits, outages, undos and restores of a Git source; SEED=1 COUNT=4; needs root
	@MUSTER_TEST_SEED=$(or $(SEED),1) FORMAT=$${FORMAT:-standard-verbose} scripts/go-test $@ long integration/e2e/git/random -- -count 1 -tags long -timeout 0 $(ARGS) -sequences $(or $(COUNT),4)

test-kernel-long: setup images debian-alerts ## Disk faults and long simulations; needs root
	@scripts/go-test $@ long agent services integration/{sim,api,ingress,volumesim} -- -count 1 -tags root,long -timeout 20m $(ISOLATE) -p 2 $(ARGS)

test-limits: setup-cluster build ## A server's memory with the largest objects of every kind; ARGS='-run /Deployment'; needs root
	@FORMAT=$${FORMAT:-standard-verbose} scripts/go-test $@ long integration/limits -- -count 1 -tags long -timeout 60m $(ARGS)

test-random: setup-go ## Property tests with random seeds
	@MUSTER_TEST_SEED=random scripts/go-test $@ - $(RANDOMIZED) -- -count 1 -timeout 25m $(ARGS)

race: setup-go ## The concurrent packages with the race detector
	@command -v gcc >/dev/null || scripts/setup gcc libc6-dev
	@CGO_ENABLED=1 scripts/go-test $@ - ./sdk/... ./agent ./agent/{network,network/proxy,network/dns,pod/...,probe,logs,stream} ./internal/{membership/gossip,transport/serve} ./cmd/muster/internal/daemon/localapi ./services/{apiserver,controllermanager} ./services/{scheduler,ingress}/... ./services/apiserver/internal/{store/replica,store/state,objects,endpoints/rest,endpoints/rpc,fairness}/... -- -count 1 -timeout 30m -race -cpu 1 -parallel 2 $(ARGS)

crash-points: setup-go ## Servers killed at every failpoint
	@scripts/go-test $@ - ./services/apiserver/internal/store/crash -- -count 1 -timeout 20m $(ARGS) -args -every

chaos-sim: setup-go ## Seeds of linearizability and watches under faults, in virtual time; SEEDS=100, or SEED=N for one run
	@go run ./integration/cmd/chaos sim -seeds $(or $(SEEDS),100) -seed $(or $(SEED),0)

chaos: setup-volumes images ## Rounds of faults in real processes, load balancer failover, and features together; DURATION=10m SEED=N; needs root
	@go run ./integration/cmd/chaos run -duration $(or $(DURATION),10m) -seed $(or $(SEED),0)
	@go run ./integration/cmd/chaos address
	@MUSTER_TEST_SEED=$(or $(SEED),random) FORMAT=$${FORMAT:-standard-verbose} scripts/go-test $@ long integration/sim/combined -- -count 1 -tags long -timeout 0 $(ISOLATE) $(ARGS) -args -duration $(or $(DURATION),10m)

chaos-containers: containers-engine build ## Rounds of faults in the cluster in containers; DURATION=10m SEED=N; needs root
	@go run ./integration/cmd/chaos run -compose -duration $(or $(DURATION),10m) -seed $(or $(SEED),0)

fuzz: setup-go ## The fuzz targets of all decoders and parsers; DURATION=30s for each target, ONLY=Patch
	@scripts/suites/fuzz $(or $(DURATION),30s) "$(ONLY)"

test-repeat: setup-go ## The quick tests with new seeds, to find flaky tests; COUNT=10 PACKAGES=./sdk/... RUN=REGEXP; BUSY=2 adds busy loops
	@scripts/suites/repeat $(if $(filter command line,$(origin PACKAGES)),$(PACKAGES))

test-distros: setup setup-vm images nfpm ## The .rpm, and how Ubuntu, RHEL, Alpine, a Raspberry Pi and Tailscale differ; needs root, QEMU
	@scripts/setup mmdebstrap qemu-system-arm socat && scripts/vm/host amd64-apparmor && scripts/vm/host arm64-16k
	@scripts/debian/unpack dnf dnf rpm createrepo-c && scripts/debian/unpack needrestart needrestart && scripts/debian/unpack dnsmasq dnsmasq-base
	@SUITE=sid scripts/debian/unpack rust rust-coreutils sudo-rs
	@GOARCH=arm64 go build -ldflags '$(LDFLAGS)' -o build/hosts/muster-arm64 ./cmd/muster
	@go test ./integration/e2e/distros -count 1 -v -tags e2e,long -timeout 60m $(ARGS)

test-hosts: setup setup-vm images debian-docker ## The quick start and a traffic matrix with Docker, firewalls, SELinux and arm64; ARCH=amd64 ARGS='-run Hosts/ufw'; needs root, QEMU
	@scripts/setup mmdebstrap qemu-system-arm && scripts/debian/unpack ufw ufw iptables && scripts/debian/unpack firewalld firewalld dbus
	@GOWORK=off GOBIN='$(CURDIR)/build/hosts/containerd2' go install -tags no_cri github.com/containerd/containerd/v2/cmd/containerd{,-shim-runc-v2}@v2.4.2
	@for arch in $(or $(ARCH),amd64 arm64); do scripts/vm/host $$arch; GOARCH=$$arch go build -o build/hosts/whoami-$$arch ./deploy/examples/whoami; done
	@$(MAKE) package OUT=build/hosts/release >/dev/null
	@go test ./integration/e2e/hosts -count 1 -v -tags e2e,long -run 'TestHosts' -timeout 120m -parallel 2 $(ARGS)

test-ssh: setup-machines images debian-docker debian-sshd released-latest ## Installation over OpenSSH, with interruptions; ARGS='-run TestFive -keep' keeps the machines; needs root
	@scripts/released v0.5.0 >/dev/null && scripts/setup openssh-client && scripts/debian/unpack ufw ufw iptables && scripts/debian/unpack sudo sudo && scripts/debian/unpack tcsh tcsh
	@go test ./integration/e2e/ssh -count 1 -v -tags e2e,long -timeout 60m $(ARGS)

test-closed: setup-machines images released-latest ## Exposure to other machines, and the switch to WireGuard; ARGS=-guest runs one node with IPVS under QEMU; needs root
	@$(if $(findstring -guest,$(ARGS)),$(MAKE) setup-vm && scripts/setup mmdebstrap && scripts/vm/host amd64)
	@go test ./integration/e2e/closed -count 1 -v -tags e2e,long -timeout 60m $(ARGS)

test-wan: setup-machines images ## NAT, latency and packet loss; ARGS='-run TestNAT -keep' keeps the machines; needs root
	@scripts/setup vde-switch vde-wirefilter tcpdump
	@go test ./integration/e2e/wan -count 1 -v -tags e2e,long -skip '^TestConformance$$' -timeout 60m -soak 10m $(ARGS)

test-vm: setup setup-vm images ## IPVS, cgroup v2, kernel WireGuard and project quotas; needs root, QEMU
	@scripts/vm/test

test-power: setup setup-vm ## Acknowledged writes after a power loss of all servers; needs QEMU
	@scripts/vm/test power

test-package: setup setup-vm images mmdebstrap ## The Debian package's life cycle; needs root, QEMU
	@scripts/vm/package

containers-check: containers-engine images ## The cluster in containers, with faults and its removal; needs root
	@scripts/go-test $@ long integration/containers -- -count 1 -tags long -timeout 15m $(ISOLATE) $(ARGS)

test-containers-vm: setup setup-vm images mmdebstrap ## The cluster in containers, with IPVS and cgroup v2; needs root, QEMU
	@deploy/compose/images base && scripts/vm/compose

conformance-ipvs: setup setup-vm build mmdebstrap ## The conformance sample and Service specs with IPVS and cgroup v2; FOCUS=REGEXP; SUITE=DIR reuses a build; needs root, QEMU
	@scripts/vm/host amd64 && { [ -n '$(SUITE)' ] || scripts/conformance/kubernetes -build; }
	@$(MAKE) package ARCH=amd64 OUT=build/hosts/release >/dev/null
	@$(BUILT_SUITE) go test ./integration/e2e/hosts -count 1 -v -tags e2e,long -run 'TestConformance' -timeout 120m -parallel 2 $(ARGS)

conformance-wan: setup-cluster setup-machines build ## The conformance sample behind NAT; FOCUS=REGEXP; SUITE=DIR reuses a build; needs root
	@test -n '$(SUITE)' || { scripts/setup mmdebstrap && scripts/conformance/kubernetes -build; }
	@$(BUILT_SUITE) go test ./integration/e2e/wan -count 1 -v -tags e2e,long -run 'TestConformance' -timeout 60m $(ARGS)

test-clients: images ## The Python and JavaScript clients and kopf, compared with Kubernetes; CLIENTS_BIN=DIR has python3 and node; needs root, micromamba, kopf
	@scripts/build/npm integration/thirdparty/clients/testdata/javascript
	@PATH=$${CLIENTS_BIN:+$$CLIENTS_BIN:}$$PATH FORMAT=$${FORMAT:-standard-verbose} scripts/go-test $@ long integration/thirdparty/clients -- -count 1 -tags long -timeout 30m $(ARGS)

test-databases: setup-volumes setup-machines images mmdebstrap ## Acknowledged writes of PostgreSQL, Patroni and Redis under faults; needs root
	@scripts/build/database-image
	@scripts/go-test $@ long integration/thirdparty/databases -- -count 1 -tags long -timeout 60m $(ARGS)

test-docker-compose: debian-docker-sid debian-servers images ## The same projects with Docker Compose; needs root, docker-compose, traefik
	@FORMAT=$${FORMAT:-standard-verbose} scripts/go-test $@ long integration/thirdparty/dockercompose -- -count 1 -tags long -skip '^Test(Sequences|Applications)$$' -timeout 60m -parallel 4 $(ARGS)

test-compose-sequences: debian-docker-sid images ## Random commands, edits and crashes, compared with Docker Compose; SEED=1 COUNT=200, or SCRIPT='...'; needs root, docker-compose
	@FORMAT=$${FORMAT:-standard-verbose} scripts/go-test $@ long integration/thirdparty/dockercompose -- -count 1 -tags long -run 'TestSequences' -timeout 180m -parallel 8 $(ARGS) -seed $(or $(SEED),1) -sequences $(or $(COUNT),200) -script '$(SCRIPT)'

test-compose-applications: debian-docker-sid images mmdebstrap ## Real applications, compared with Docker Compose; ONLY=redis; needs root, docker-compose
	@integration/thirdparty/dockercompose/testdata/applications/images/base
	@FORMAT=$${FORMAT:-standard-verbose} scripts/go-test $@ long integration/thirdparty/dockercompose -- -count 1 -tags long -run 'TestApplications/$(ONLY)' -timeout 60m $(ARGS) -applications

test-envtest: setup-cluster build ## Other projects' envtest packages, without the known differences; ONLY=jobset; needs root, micromamba
	@go test ./integration/thirdparty/envtest -count 1 -v -tags long -timeout 120m -parallel 3 -bench Start -benchtime 9x $(ARGS)

test-sops: setup-go ## The same encrypted files with SOPS; needs micromamba
	@test -x $(SOPS)/bin/sops || micromamba create --quiet --yes --prefix $(SOPS) --channel conda-forge go-sops=3.13.1
	@PATH=$(SOPS)/bin:$$PATH scripts/go-test $@ long cmd/muster/internal/application/gitsource/sops -- -count 1 -tags long -timeout 10m $(ARGS)

test-helm: setup-volumes setup-machines images ## A chart's life cycle with Helm, and canaries with kubectl, Helm and Flux; needs root
	@scripts/go-test $@ long integration/thirdparty/helm -- -count 1 -tags long -timeout 60m $(ARGS)

test-flux: setup images ## The guide to Flux, alongside a Git source; needs root, flux 2.8.8 from conda-forge
	@scripts/go-test $@ long integration/thirdparty/operators/flux -- -count 1 -tags long -timeout 60m $(ARGS)

test-login: setup-volumes setup-machines images ## OIDC login with kubelogin; needs root
	@scripts/go-test $@ long integration/thirdparty/login -- -count 1 -tags long -timeout 60m $(ARGS)

test-monitoring: setup-volumes setup-machines images debian-prometheus ## The same queries, panels and alerts against Prometheus; RULES=DIR also evaluates these rules; needs root
	@scripts/go-test $@ long integration/thirdparty/monitoring -- -count 1 -tags long -timeout 60m $(ARGS) $(if $(RULES),-args -rules '$(abspath $(RULES))')

test-operators: setup-volumes setup-machines images ## The Prometheus operator, cert-manager, Kueue, MetalLB and metrics-server; needs root
	@scripts/go-test $@ long integration/thirdparty/operators/{certmanager,kueue,metallb,metricsserver,prometheus} -- -count 1 -tags long -timeout 60m -p 1 $(ARGS)

test-plugins: setup-volumes setup-machines images ## Third-party CSI drivers, a device plugin, csi-sanity and crictl; needs root, /dev/fuse
	@scripts/go-test $@ long integration/thirdparty/plugins -- -count 1 -tags long -timeout 60m $(ARGS)

test-promql: setup-go ## Prometheus' PromQL tests
	@GOWORK=off go -C integration/conformance/promql test -count 1 . $(ARGS)

screenshots: images browser ## Accessibility of the dashboard, with screenshots in build/screenshots; needs root
	@go test ./integration/e2e/dashboard -count 1 -v -tags e2e,long -run 'TestScreens' -timeout 30m $(ARGS)

soak: setup-volumes images ## Resource use during two hours of churn, rollouts and backups; DURATION=2h; needs root
	@go test ./integration/e2e/soak -count 1 -v -tags e2e,long -timeout 0 -duration $(or $(DURATION),2h) -samples '$(CURDIR)/build/soak.jsonl' $(ARGS)

record-cluster: setup images ## Stores a stopped cluster of a release in the tests' data; RELEASE=v1.2.3; needs root
	@scripts/released $(or $(RELEASE),$(error set RELEASE to a version in scripts/releases.txt)) >/dev/null
	@go test ./integration/e2e/released -count 1 -v -tags e2e,long -run '^TestRecordCluster$$' -timeout 10m -record $(RELEASE) $(ARGS)

bench: setup-cluster build ## Muster, Kubernetes and Nomad in turn; ARGS='-systems muster -run create -rounds 1' PROFILE=DIR BASELINE=COMMIT; needs root, micromamba
	@$(BENCH) $(ARGS)

bench-api: images ## Gets, JSON, watches, three servers, controllers, leader failover and a lost node; ARGS='-run create/members=1 -systems muster,kubernetes'; needs root
	@$(BENCH) -suite api -systems muster $(ARGS)

bench-growth: setup-cluster build ## Memory, lists and a restart, with 30 pods on each of 50, 500 and 5,000 simulated nodes; needs root
	@$(BENCH) -suite growth -rounds 1 $(ARGS)

bench-overload: setup-cluster build ## The recovery of a server with 5,000 simulated agents from stalls, restarts and overload; ARGS='-run stall=15 -rounds 1'; needs root, 10 GB of memory
	@$(BENCH) -suite overload -systems muster $(ARGS)

bench-store: setup-go ## The replicated store, compared with etcd; ARGS='-run put/members=3 -rounds 1'
	@scripts/setup etcd-server && go run ./integration/cmd/bench-store $(ARGS)

bench-podstart: images debian-docker ## The start of 1 and 110 pods, compared with containerd alone; ARGS='-benchtime 1x' BASELINE=COMMIT; needs root
	@go test ./integration/e2e/podstart -run '^$$' -bench Pod -tags e2e,long -timeout 15m -benchtime 3x $(ARGS) $(call BASELINE_FLAG)

bench-install: setup-machines images nfpm ## The installation, the idle footprint, and the time from power-on to the first response; ARGS='-benchtime 1x'; needs root
	@go test ./integration/e2e/package -run '^$$' -bench Install -tags e2e,long -timeout 20m -benchtime 3x -baseline "$$(scripts/released "$$(awk '/^v/ {latest = $$1} END {print latest}' scripts/releases.txt)" $(BUILD))" $(ARGS)

bench-writes: setup-machines images released-latest ## The bytes that an idle machine with five pods writes in an hour, compared with the latest release; DURATION=1h ARGS='-servers 3'; needs root
	@go test ./integration/e2e/idle -run '^$$' -bench Writes -tags e2e,long -timeout 0 -benchtime 1x -duration $(or $(DURATION),1h) $(ARGS)

bench-failover: setup-machines images released-latest ## The time until the scheduler and the controller manager have new leaders, compared with the latest release; ARGS='-rounds 1'; needs root
	@go test ./integration/e2e/idle -run '^$$' -bench Failover -tags e2e,long -timeout 60m -benchtime 1x $(ARGS)

bench-ingress: setup-cluster build debian-nginx ## The ingress proxy, compared with nginx, HAProxy, Caddy and Traefik; ARGS='-run http/64 -rounds 1' BASELINE=COMMIT; needs root, micromamba
	@scripts/setup wrk nghttp2-client liblua5.3-0 libopentracing-c-wrapper0
	@scripts/debian/file haproxy usr/sbin/haproxy && scripts/debian/file caddy usr/bin/caddy
	@go run ./integration/cmd/bench-ingress $(ARGS) $(call BASELINE_FLAG,integration/cmd/bench-ingress)

bench-dashboard: images browser ## The dashboard in Chromium, with 20,000 pods and 1,000 changes a second; needs root
	@go test ./integration/e2e/dashboard -run '^$$' -bench Dashboard -tags e2e,long -timeout 20m -benchtime 1x -v $(ARGS)

bench-volumes: setup-volumes images ## Backups, restores and imports of one large file and of 100,000 small files, compared with restic and tar; needs root, 8 GiB in TMPDIR
	@go test -run - -bench Throughput -benchtime 1x -timeout 30m ./agent/volume/nodebackup
	@go test ./integration/e2e/volumes -run '^$$' -bench Import -tags e2e,long -timeout 30m -benchtime 1x $(ARGS)

bench-wan: setup-machines images ## The time until a node's pods are reachable after its public address changes; needs root
	@go test ./integration/e2e/wan -run '^$$' -bench AddressChange -tags e2e,long -timeout 20m -benchtime 10x $(ARGS)
