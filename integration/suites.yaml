# The suites and benchmarks that CI does not run. integration/suites/suite.go describes the fields.
# After a change, run `go generate ./integration/suites`, which writes scripts/suites.mk and the manual's tables.
# qualify keeps this order. Suites that often find bugs come first, because a fix outdates the results so far.

# Upstream suites. Specs mostly wait, so more of them run than there are cores.
- name: conformance
  about: Kubernetes conformance
  minutes: 36
  needs: root
  options: FOCUS='\[sig-cli\]', ARGS=-plugins; SUITE=DIR reuses a build
  setup: setup-cluster $(if $(SUITE),,build) mmdebstrap
  steps: scripts/conformance/kubernetes -focus '$(FOCUS)' $(ARGS)
  make: conformance ARGS='-procs 8'
  report: certified-specs
- {name: conformance-stable, about: Other stable specs of all SIGs, minutes: 50, make: conformance ARGS='-stable -procs 8', report: specs}
- {name: conformance-plugins, about: 'CSI, DRA and device plugin specs', minutes: 51, make: conformance ARGS='-plugins -procs 6', report: specs}
- {name: conformance-local, about: Local PersistentVolume specs, minutes: 9, make: conformance ARGS='-local -procs 6', report: specs}
- {name: conformance-hostpath, about: Specs for the hostpath CSI driver, minutes: 27, make: conformance ARGS='-hostpath -procs 6', report: specs, needs: 'root, hostpathplugin'}
- {name: conformance-nfs, about: NFS specs, minutes: 65, make: conformance ARGS='-nfs -procs 2', report: specs, needs: 'root, QEMU'}
- {name: conformance-network, about: Service and network specs, minutes: 35, make: conformance ARGS='-network -procs 8', report: specs}
- {name: conformance-networkpolicies, about: NetworkPolicy specs, minutes: 19, make: conformance ARGS='-networkpolicies -procs 4', report: specs}
- {name: conformance-autoscaling, about: Autoscaling specs, minutes: 58, make: conformance ARGS='-autoscaling -procs 3', report: specs}
- {name: conformance-gang, about: Gang scheduling specs, minutes: 2, make: conformance ARGS='-gang -procs 1', report: specs}
- name: conformance-sample
  about: A sample of the conformance specs
  minutes: 15
  needs: root
  setup: setup-cluster build mmdebstrap
  steps: scripts/conformance/kubernetes -sample
  report: none
- name: gateway-conformance
  about: Gateway API conformance
  minutes: 5
  needs: root
  options: ARGS='-test.run /HTTPRouteCORS'
  setup: setup-cluster build
  steps: scripts/conformance/gateway $(ARGS)
  report: gateway
- name: cyclonus
  about: Cyclonus' NetworkPolicy cases, without SCTP
  minutes: 41
  needs: root
  options: ARGS=-sample
  setup: setup-cluster build
  steps: scripts/conformance/cyclonus $(ARGS)
  report: cyclonus
- name: test-differential
  about: The same requests against Kubernetes
  minutes: 8
  needs: root, micromamba
  setup: setup-cluster build
  test: {packages: integration/differential, tags: long, timeout: 60m, verbose: true}

# Muster's long tests. They are recorded in parts, so that a failure does not discard hours.
- name: test-long
  about: Upgrades, key rotation, rollouts, volume backups, disk faults, random seeds and the race detector
  minutes: 167
  needs: root
  steps: scripts/stages test-random crash-points test-kernel-long test-upgrade test-{cluster,workloads,volumes}-long race
  report: none
- name: test-upgrade
  about: Upgrades from the latest release, rollbacks, and the data of every release
  minutes: 26
  sets: [release]
  needs: root
  setup: setup images debian-kubectl nfpm released-latest
  steps: scripts/released v0.5.0 >/dev/null
  test: {packages: 'integration/e2e/{upgrade,released}', tags: 'e2e,long', all: true, skip: ^TestRecordCluster$, timeout: 60m, flags: -p 2 -parallel 4}
- name: test-cluster-long
  about: Installation, restores and key rotation
  minutes: 30
  needs: root
  setup: setup images debian-kubectl nfpm released-latest
  test:
    packages: integration/e2e/{cluster,dev,idle,install,manual,package,registry,rotate,soak,systemd,testcluster,tunnel,uninstall}
    tags: e2e,long
    timeout: 60m
    flags: -p 2 -parallel 4
- name: test-workloads-long
  about: Rollouts, metrics, logs and the dashboard
  minutes: 23
  needs: root
  setup: setup images browser debian-servers debian-sshd
  test: {packages: 'integration/e2e/{dashboard,observability,rollout}', tags: 'e2e,long', skip: ^TestScreens, timeout: 60m, flags: -p 2 -parallel 4}
- name: test-volumes-long
  about: Volume backups, moves and failover
  minutes: 18
  needs: root
  setup: setup images
  test: {packages: 'integration/e2e/{volumes,sequences,plugins}', tags: 'e2e,long', timeout: 60m, flags: -p 2 -parallel 4}
- name: test-git
  about: Deployments from real Git servers
  minutes: 12
  needs: root
  setup: setup images
  test: {packages: integration/e2e/git, tags: 'e2e,long', skip: ^TestSourceConverges, timeout: 60m, flags: -p 2 -parallel 4}
- name: test-git-sequences
  about: Random commits, outages, undos and restores of a Git source
  minutes: 17
  needs: root
  options: SEED=1 COUNT=4
  setup: setup-volumes images
  test:
    env: MUSTER_TEST_SEED=$(or $(SEED),1)
    packages: integration/e2e/git/random
    tags: long
    timeout: '0'
    verbose: true
    args: -sequences $(or $(COUNT),4)
- name: test-kernel-long
  about: Disk faults and long simulations
  minutes: 19
  needs: root
  setup: setup images debian-alerts
  test: {packages: 'agent services integration/{sim,api,ingress,volumesim}', tags: 'root,long', timeout: 20m, flags: $(ISOLATE) -p 2}
- name: test-limits
  about: A server's memory with the largest objects of every kind
  minutes: 22
  needs: root
  options: ARGS='-run /Deployment'
  setup: setup-cluster build
  test: {packages: integration/limits, tags: long, timeout: 60m, verbose: true}
- name: test-random
  about: Property tests with random seeds
  minutes: 25
  sets: [release]
  setup: setup-go
  test: {env: MUSTER_TEST_SEED=random, packages: $(RANDOMIZED), timeout: 25m}
- name: race
  about: The concurrent packages with the race detector
  minutes: 25
  sets: [release]
  setup: setup-go
  steps: command -v gcc >/dev/null || scripts/setup gcc libc6-dev
  test:
    env: CGO_ENABLED=1
    packages: sdk/... agent agent/{network,network/proxy,network/dns,pod/...,probe,logs,stream} internal/{membership/gossip,transport/serve}
      cmd/muster/internal/daemon/localapi services/{apiserver,controllermanager} services/{scheduler,ingress}/...
      services/apiserver/internal/{store/replica,store/state,objects,endpoints/rest,endpoints/rpc,fairness}/...
    timeout: 30m
    # The race detector crashes if two threads run timers of one synctest bubble at once (https://go.dev/issue/78156).
    # With -cpu 1, it still reports accesses that no synchronization orders.
    flags: -race -cpu 1 -parallel 2
- name: crash-points
  about: Servers killed at every failpoint
  minutes: 4
  sets: [release]
  setup: setup-go
  test: {packages: services/apiserver/internal/store/crash, timeout: 20m, args: -args -every}
- name: chaos-sim
  about: Seeds of linearizability and watches under faults, in virtual time
  minutes: 5
  options: SEEDS=100, or SEED=N for one run
  setup: setup-go
  steps: go run ./integration/cmd/chaos sim -seeds $(or $(SEEDS),100) -seed $(or $(SEED),0)
  report: chaos-seeds
- name: chaos
  about: Rounds of faults in real processes, load balancer failover, and features together
  minutes: 25
  needs: root
  options: DURATION=10m SEED=N
  setup: setup-volumes images
  steps: |
    go run ./integration/cmd/chaos run -duration $(or $(DURATION),10m) -seed $(or $(SEED),0)
    go run ./integration/cmd/chaos address
  test:
    env: MUSTER_TEST_SEED=$(or $(SEED),random)
    packages: integration/sim/combined
    tags: long
    timeout: '0'
    verbose: true
    flags: $(ISOLATE)
    args: -args -duration $(or $(DURATION),10m)
  report: chaos-rounds
- name: chaos-containers
  about: Rounds of faults in the cluster in containers
  minutes: 16
  needs: root
  options: DURATION=10m SEED=N
  setup: containers-engine build
  steps: go run ./integration/cmd/chaos run -compose -duration $(or $(DURATION),10m) -seed $(or $(SEED),0)
  report: chaos-rounds
- name: fuzz
  about: The fuzz targets of all decoders and parsers
  minutes: 38
  options: DURATION=30s for each target, ONLY=Patch
  setup: setup-go
  steps: scripts/suites/fuzz $(or $(DURATION),30s) "$(ONLY)"
  report: fuzz
- {name: fuzz-short, about: Five seconds of each fuzz target, minutes: 12, make: fuzz DURATION=5s}
- name: test-repeat
  about: The quick tests with new seeds, to find flaky tests
  minutes: 20
  options: COUNT=10 PACKAGES=./sdk/... RUN=REGEXP; BUSY=2 adds busy loops
  setup: setup-go
  steps: scripts/suites/repeat $(if $(filter command line,$(origin PACKAGES)),$(PACKAGES))
  report: none

# Machines, networks and kernels.
- name: test-distros
  about: The .rpm, and how Ubuntu, RHEL, Alpine, a Raspberry Pi and Tailscale differ
  minutes: 31
  needs: root, QEMU
  setup: setup setup-vm images nfpm
  steps: |
    scripts/setup mmdebstrap qemu-system-arm socat && scripts/vm/host amd64-apparmor && scripts/vm/host arm64-16k
    scripts/debian/unpack dnf dnf rpm createrepo-c && scripts/debian/unpack needrestart needrestart && scripts/debian/unpack dnsmasq dnsmasq-base
    SUITE=sid scripts/debian/unpack rust rust-coreutils sudo-rs
    GOARCH=arm64 go build -ldflags '$(LDFLAGS)' -o build/hosts/muster-arm64 ./cmd/muster
  test: {packages: integration/e2e/distros, tags: 'e2e,long', timeout: 60m, plain: true}
- name: test-hosts
  about: The quick start and a traffic matrix with Docker, firewalls, SELinux and arm64
  minutes: 45
  needs: root, QEMU
  options: ARCH=amd64 ARGS='-run Hosts/ufw'
  setup: setup setup-vm images debian-docker
  steps: |
    scripts/setup mmdebstrap qemu-system-arm && scripts/debian/unpack ufw ufw iptables && scripts/debian/unpack firewalld firewalld dbus
    GOWORK=off GOBIN='$(CURDIR)/build/hosts/containerd2' go install -tags no_cri github.com/containerd/containerd/v2/cmd/containerd{,-shim-runc-v2}@v2.4.2
    for arch in $(or $(ARCH),amd64 arm64); do scripts/vm/host $$arch; GOARCH=$$arch go build -o build/hosts/whoami-$$arch ./deploy/examples/whoami; done
    $(MAKE) package OUT=build/hosts/release >/dev/null
  test: {packages: integration/e2e/hosts, tags: 'e2e,long', run: TestHosts, timeout: 120m, flags: -parallel 2, plain: true}
- name: test-ssh
  about: Installation over OpenSSH, with interruptions
  minutes: 51
  needs: root
  options: ARGS='-run TestFive -keep' keeps the machines
  setup: setup-machines images debian-docker debian-sshd released-latest
  steps: scripts/released v0.5.0 >/dev/null && scripts/setup openssh-client && scripts/debian/unpack ufw ufw iptables && scripts/debian/unpack sudo sudo && scripts/debian/unpack tcsh tcsh
  test: {packages: integration/e2e/ssh, tags: 'e2e,long', timeout: 60m, plain: true}
- name: test-closed
  about: Exposure to other machines, and the switch to WireGuard
  minutes: 15
  needs: root
  options: ARGS=-guest runs one node with IPVS under QEMU
  setup: setup-machines images released-latest
  steps: $(if $(findstring -guest,$(ARGS)),$(MAKE) setup-vm && scripts/setup mmdebstrap && scripts/vm/host amd64)
  test: {packages: integration/e2e/closed, tags: 'e2e,long', timeout: 60m, plain: true}
- name: test-wan
  about: NAT, latency and packet loss
  minutes: 18
  needs: root
  options: ARGS='-run TestNAT -keep' keeps the machines
  setup: setup-machines images
  steps: scripts/setup vde-switch vde-wirefilter tcpdump
  test: {packages: integration/e2e/wan, tags: 'e2e,long', skip: ^TestConformance$, timeout: 60m, flags: -soak 10m, plain: true}
- name: test-vm
  about: IPVS, cgroup v2, kernel WireGuard and project quotas
  minutes: 19
  sets: [release]
  needs: root, QEMU
  setup: setup setup-vm images
  steps: scripts/vm/test
- name: test-power
  about: Acknowledged writes after a power loss of all servers
  minutes: 5
  needs: QEMU
  setup: setup setup-vm
  steps: scripts/vm/test power
- name: test-package
  about: The Debian package's life cycle
  minutes: 24
  needs: root, QEMU
  setup: setup setup-vm images mmdebstrap
  steps: scripts/vm/package
  report: package
- name: containers-check
  about: The cluster in containers, with faults and its removal
  minutes: 8
  needs: root
  setup: containers-engine images
  test: {packages: integration/containers, tags: long, timeout: 15m, flags: $(ISOLATE)}
- name: test-containers-vm
  about: The cluster in containers, with IPVS and cgroup v2
  minutes: 41
  needs: root, QEMU
  setup: setup setup-vm images mmdebstrap
  steps: deploy/compose/images base && scripts/vm/compose
- name: conformance-ipvs
  about: The conformance sample and Service specs with IPVS and cgroup v2
  minutes: 40
  needs: root, QEMU
  options: FOCUS=REGEXP; SUITE=DIR reuses a build
  setup: setup setup-vm build mmdebstrap
  steps: |
    scripts/vm/host amd64 && { [ -n '$(SUITE)' ] || scripts/conformance/kubernetes -build; }
    $(MAKE) package ARCH=amd64 OUT=build/hosts/release >/dev/null
  test: {env: $(BUILT_SUITE), packages: integration/e2e/hosts, tags: 'e2e,long', run: TestConformance, timeout: 120m, flags: -parallel 2, plain: true}
  report: printed-specs
- name: conformance-wan
  about: The conformance sample behind NAT
  minutes: 5
  needs: root
  options: FOCUS=REGEXP; SUITE=DIR reuses a build
  setup: setup-cluster setup-machines build
  steps: test -n '$(SUITE)' || { scripts/setup mmdebstrap && scripts/conformance/kubernetes -build; }
  test: {env: $(BUILT_SUITE), packages: integration/e2e/wan, tags: 'e2e,long', run: TestConformance, timeout: 60m, plain: true}
  report: printed-specs

# Other projects' software.
- name: test-clients
  about: The Python and JavaScript clients and kopf, compared with Kubernetes
  minutes: 4
  needs: root, micromamba, kopf
  options: CLIENTS_BIN=DIR has python3 and node
  setup: images
  steps: scripts/build/npm integration/thirdparty/clients/testdata/javascript
  test: {env: 'PATH=$${CLIENTS_BIN:+$$CLIENTS_BIN:}$$PATH', packages: integration/thirdparty/clients, tags: long, timeout: 30m, verbose: true}
- name: test-databases
  about: Acknowledged writes of PostgreSQL, Patroni and Redis under faults
  minutes: 39
  needs: root
  setup: setup-volumes setup-machines images mmdebstrap
  steps: scripts/build/database-image
  test: {packages: integration/thirdparty/databases, tags: long, timeout: 60m}
- {name: test-databases-short, about: The same databases with 10 random faults instead of 100, minutes: 15, sets: [release], make: test-databases ARGS='-faults 10'}
- name: test-docker-compose
  about: The same projects with Docker Compose
  minutes: 24
  needs: root, docker-compose, traefik
  setup: debian-docker-sid debian-servers images
  test: {packages: integration/thirdparty/dockercompose, tags: long, skip: ^Test(Sequences|Applications)$, timeout: 60m, verbose: true, flags: -parallel 4}
- name: test-compose-sequences
  about: Random commands, edits and crashes, compared with Docker Compose
  minutes: 42
  needs: root, docker-compose
  options: SEED=1 COUNT=200, or SCRIPT='...'
  setup: debian-docker-sid images
  test:
    packages: integration/thirdparty/dockercompose
    tags: long
    run: TestSequences
    timeout: 180m
    verbose: true
    flags: -parallel 8
    args: -seed $(or $(SEED),1) -sequences $(or $(COUNT),200) -script '$(SCRIPT)'
- name: test-compose-applications
  about: Real applications, compared with Docker Compose
  minutes: 30
  needs: root, docker-compose
  options: ONLY=redis
  setup: debian-docker-sid images mmdebstrap
  steps: integration/thirdparty/dockercompose/testdata/applications/images/base
  test: {packages: integration/thirdparty/dockercompose, tags: long, run: TestApplications/$(ONLY), timeout: 60m, verbose: true, args: -applications}
- name: test-envtest
  about: Other projects' envtest packages, without the known differences
  minutes: 20
  needs: root, micromamba
  options: ONLY=jobset
  setup: setup-cluster build
  test: {packages: integration/thirdparty/envtest, tags: long, timeout: 120m, flags: -parallel 3 -bench Start -benchtime 9x, plain: true}
- name: test-sops
  about: The same encrypted files with SOPS
  minutes: 2
  needs: micromamba
  setup: setup-go
  steps: test -x $(SOPS)/bin/sops || micromamba create --quiet --yes --prefix $(SOPS) --channel conda-forge go-sops=3.13.1
  test: {env: 'PATH=$(SOPS)/bin:$$PATH', packages: cmd/muster/internal/application/gitsource/sops, tags: long, timeout: 10m}
- name: test-helm
  about: A chart's life cycle with Helm, and canaries with kubectl, Helm and Flux
  minutes: 38
  needs: root
  setup: setup-volumes setup-machines images
  test: {packages: integration/thirdparty/helm, tags: long, timeout: 60m}
- name: test-flux
  about: The guide to Flux, alongside a Git source
  minutes: 30
  needs: root, flux 2.8.8 from conda-forge
  setup: setup images
  test: {packages: integration/thirdparty/operators/flux, tags: long, timeout: 60m}
  report: none
- name: test-login
  about: OIDC login with kubelogin
  minutes: 2
  needs: root
  setup: setup-volumes setup-machines images
  test: {packages: integration/thirdparty/login, tags: long, timeout: 60m}
- name: test-monitoring
  about: The same queries, panels and alerts against Prometheus
  minutes: 4
  needs: root
  options: RULES=DIR also evaluates these rules
  setup: setup-volumes setup-machines images debian-prometheus
  test: {packages: integration/thirdparty/monitoring, tags: long, timeout: 60m, args: "$(if $(RULES),-args -rules '$(abspath $(RULES))')"}
- name: test-operators
  about: The Prometheus operator, cert-manager, Kueue, MetalLB and metrics-server
  minutes: 69
  needs: root
  setup: setup-volumes setup-machines images
  test: {packages: 'integration/thirdparty/operators/{certmanager,kueue,metallb,metricsserver,prometheus}', tags: long, timeout: 60m, flags: -p 1}
- name: test-plugins
  about: Third-party CSI drivers, a device plugin, csi-sanity and crictl
  minutes: 15
  needs: root, /dev/fuse
  setup: setup-volumes setup-machines images
  test: {packages: integration/thirdparty/plugins, tags: long, timeout: 60m}
- name: test-promql
  about: Prometheus' PromQL tests
  minutes: 2
  setup: setup-go
  steps: GOWORK=off go -C integration/conformance/promql test -count 1 . $(ARGS)
  make: test-promql ARGS='-v'
- name: screenshots
  about: Accessibility of the dashboard, with screenshots in build/screenshots
  minutes: 24
  needs: root
  setup: images browser
  test: {packages: integration/e2e/dashboard, tags: 'e2e,long', run: TestScreens, timeout: 30m, plain: true}
- name: soak
  about: Resource use during two hours of churn, rollouts and backups
  minutes: 121
  needs: root
  options: DURATION=2h
  setup: setup-volumes images
  test: {packages: integration/e2e/soak, tags: 'e2e,long', timeout: '0', flags: "-duration $(or $(DURATION),2h) -samples '$(CURDIR)/build/soak.jsonl'", plain: true}
- name: record-cluster
  about: Stores a stopped cluster of a release in the tests' data
  minutes: 3
  needs: root
  options: RELEASE=v1.2.3
  setup: setup images
  steps: scripts/released $(or $(RELEASE),$(error set RELEASE to a version in scripts/releases.txt)) >/dev/null
  test: {packages: integration/e2e/released, tags: 'e2e,long', run: ^TestRecordCluster$, timeout: 10m, flags: -record $(RELEASE), plain: true}
  report: none

# Benchmarks. Their names begin with "bench", for which the Makefile selects a release build.
- name: bench
  about: Muster, Kubernetes and Nomad in turn
  minutes: 13
  needs: root, micromamba
  options: ARGS='-systems muster -run create -rounds 1' PROFILE=DIR BASELINE=COMMIT
  setup: setup-cluster build
  steps: $(BENCH) $(ARGS)
  report: figures comparison
- name: bench-api
  about: Gets, JSON, watches, three servers, controllers, leader failover and a lost node
  minutes: 4
  needs: root
  options: ARGS='-run create/members=1 -systems muster,kubernetes'
  setup: images
  steps: $(BENCH) -suite api -systems muster $(ARGS)
  make: bench-api ARGS='-run failover'
  report: figures api
- name: bench-growth
  about: Memory, lists and a restart, with 30 pods on each of 50, 500 and 5,000 simulated nodes
  minutes: 5
  needs: root
  setup: setup-cluster build
  steps: $(BENCH) -suite growth -rounds 1 $(ARGS)
  make: bench-growth ARGS='-run growth'
  report: figures growth
- {name: bench-idle, about: 'Two idle minutes with 50, 500 and 5,000 connected agents', minutes: 12, make: bench-growth ARGS='-run idle'}
- {name: bench-agents, about: 'Latency with 5,000 simulated agents', minutes: 10, make: bench-overload ARGS='-run ^agents'}
- name: bench-overload
  about: The recovery of a server with 5,000 simulated agents from stalls, restarts and overload
  minutes: 51
  needs: root, 10 GB of memory
  options: ARGS='-run stall=15 -rounds 1'
  setup: setup-cluster build
  steps: $(BENCH) -suite overload -systems muster $(ARGS)
  make: bench-overload ARGS='-churn-rate 10' # The default rate can saturate two cores, and a recovery needs spare capacity.
  report: figures overload
- name: bench-store
  about: The replicated store, compared with etcd
  minutes: 2
  options: ARGS='-run put/members=3 -rounds 1'
  setup: setup-go
  steps: scripts/setup etcd-server && go run ./integration/cmd/bench-store $(ARGS)
  make: bench-store ARGS='-run "put/members=3/callers=64|list|watchers=1000"'
  report: figures store
- name: bench-podstart
  about: The start of 1 and 110 pods, compared with containerd alone
  minutes: 4
  needs: root
  options: ARGS='-benchtime 1x' BASELINE=COMMIT
  setup: images debian-docker
  test: {packages: integration/e2e/podstart, tags: 'e2e,long', bench: Pod, timeout: 15m, flags: -benchtime 3x, args: $(call BASELINE_FLAG)}
  make: bench-podstart ARGS='-bench PodStart'
  report: figures podstart
- {name: bench-podcost, about: "A pod's cost, compared with Docker", minutes: 3, make: bench-podstart ARGS='-bench PodCost', report: figures podcost}
- name: bench-install
  about: The installation, the idle footprint, and the time from power-on to the first response
  minutes: 11
  needs: root
  options: ARGS='-benchtime 1x'
  setup: setup-machines images nfpm
  test:
    packages: integration/e2e/package
    tags: e2e,long
    bench: Install
    timeout: 20m
    flags: -benchtime 3x -baseline "$$(scripts/released "$$(awk '/^v/ {latest = $$1} END {print latest}' scripts/releases.txt)" $(BUILD))"
  report: figures install
- name: bench-writes
  about: The bytes that an idle machine with five pods writes in an hour, compared with the latest release
  minutes: 65
  needs: root
  options: DURATION=1h ARGS='-servers 3'
  setup: setup-machines images released-latest
  test: {packages: integration/e2e/idle, tags: 'e2e,long', bench: Writes, timeout: '0', flags: '-benchtime 1x -duration $(or $(DURATION),1h)'}
  report: figures writes
- name: bench-failover
  about: The time until the scheduler and the controller manager have new leaders, compared with the latest release
  minutes: 20
  needs: root
  options: ARGS='-rounds 1'
  setup: setup-machines images released-latest
  test: {packages: integration/e2e/idle, tags: 'e2e,long', bench: Failover, timeout: 60m, flags: -benchtime 1x}
  report: figures failover
- name: bench-ingress
  about: The ingress proxy, compared with nginx, HAProxy, Caddy and Traefik
  minutes: 6
  needs: root, micromamba
  options: ARGS='-run http/64 -rounds 1' BASELINE=COMMIT
  setup: setup-cluster build debian-nginx
  steps: |
    scripts/setup wrk nghttp2-client liblua5.3-0 libopentracing-c-wrapper0
    scripts/debian/file haproxy usr/sbin/haproxy && scripts/debian/file caddy usr/bin/caddy
    go run ./integration/cmd/bench-ingress $(ARGS) $(call BASELINE_FLAG,integration/cmd/bench-ingress)
  report: figures ingress
- name: bench-dashboard
  about: The dashboard in Chromium, with 20,000 pods and 1,000 changes a second
  minutes: 3
  needs: root
  setup: images browser
  test: {packages: integration/e2e/dashboard, tags: 'e2e,long', bench: Dashboard, timeout: 20m, flags: -benchtime 1x -v}
  report: benchmarks
- name: bench-volumes
  about: Backups, restores and imports of one large file and of 100,000 small files, compared with restic and tar
  minutes: 8
  needs: root, 8 GiB in TMPDIR
  setup: setup-volumes images
  steps: go test -run - -bench Throughput -benchtime 1x -timeout 30m ./agent/volume/nodebackup
  test: {packages: integration/e2e/volumes, tags: 'e2e,long', bench: Import, timeout: 30m, flags: -benchtime 1x}
  report: benchmarks
- name: bench-wan
  about: The time until a node's pods are reachable after its public address changes
  minutes: 2
  needs: root
  setup: setup-machines images
  test: {packages: integration/e2e/wan, tags: 'e2e,long', bench: AddressChange, timeout: 20m, flags: -benchtime 10x}
  report: benchmarks
