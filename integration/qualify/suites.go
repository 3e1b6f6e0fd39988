package qualify

// Suite is the unit that is run, recorded and repeated after an interruption.
type Suite struct {
	Name string
	// Title says what the manual's table counts. Benchmarks have none.
	Title   string
	Command string
	report  format
}

func target(name, title string, report format) Suite {
	return Suite{name, title, "make " + name, report}
}

// goTests is a make target that runs scripts/go-test.
func goTests(name, title string) Suite { return target(name, title, goTestEvents(name)) }

// with returns the suite with arguments for its make target. They must not contain single quotes.
func (s Suite) with(args string) Suite {
	s.Command += " ARGS='" + args + "'"
	return s
}

// coversEveryChange reports whether the suite must pass on the released commit itself.
func (s Suite) coversEveryChange() bool { return s.Name == "ci" || s.Name == "conformance" }

// selection is a part of Kubernetes' end-to-end specs. Specs mostly wait, so more of them run than there are cores.
func selection(name, title, procs string) Suite {
	return Suite{"conformance-" + name, title, "make conformance", specs}.with("-" + name + " -procs " + procs)
}

// Suites returns everything that a release must pass. Suites that often find bugs come first, because a fix
// outdates the results so far.
func Suites() []Suite {
	chaosRounds := lines(`(round \d+, seed \d+): \d+ operations`, `(round \d+, seed \d+|^--- FAIL: \S+):? \D`)
	return []Suite{
		{"ci", "Unit, kernel and end-to-end tests", ".ci/run", goTestEvents("*")},
		target("conformance", "Kubernetes conformance", certifiedSpecs).with("-procs 8"),
		selection("stable", "Other stable specs of all SIGs", "8"),
		selection("plugins", "CSI, DRA and device plugin specs", "6"),
		selection("local", "Local PersistentVolume specs", "6"),
		selection("hostpath", "Specs for the hostpath CSI driver", "6"),
		selection("nfs", "NFS specs", "2"),
		selection("network", "Service and network specs", "8"),
		selection("networkpolicies", "NetworkPolicy specs", "4"),
		selection("autoscaling", "Autoscaling specs", "3"),
		selection("gang", "Gang scheduling specs", "1"),
		target("gateway-conformance", "Gateway API conformance", goTestLog("build/gateway/suite.log", 1)),
		target("cyclonus", "Cyclonus' NetworkPolicy cases, without SCTP", lines(`^passed +[\d.]+s  (.*)`, `^FAILED +[\d.]+s  (.*)`)),
		goTests("test-differential", "The same requests against Kubernetes"),

		goTests("test-cluster-long", "Installation, upgrades, restores and key rotation"),
		goTests("test-workloads-long", "Rollouts, metrics, logs and the dashboard"),
		goTests("test-volumes-long", "Volume backups, moves and failover"),
		goTests("test-git", "Deployments from Git"),
		goTests("test-git-sequences", "Random commits and failures of a Git source"),
		goTests("test-kernel-long", "Disk faults and long simulations"),
		goTests("test-limits", "The largest objects of every kind"),
		goTests("test-random", "Property tests with random seeds"),
		goTests("race", "Tests with the race detector"),
		goTests("crash-points", "Servers killed at every failpoint"),
		target("chaos-sim", "Linearizability in virtual time, seeds", lines(`^(seed \d+): \d`, `^(seed \d+) failed`)),
		target("chaos", "Linearizability of real processes, rounds", chaosRounds),
		target("chaos-containers", "Linearizability in containers, rounds", chaosRounds),
		target("fuzz", "Fuzz targets", lines(`^(Fuzz\w+ +\S+)\n  elapsed: `, `^fuzz: (\w+) failed`)),

		target("test-distros", "The .rpm, and the differences of other systems", goTestOutput),
		target("test-hosts", "Docker, firewalls, SELinux and arm64", goTestOutput),
		target("test-ssh", "Installation over SSH", goTestOutput),
		target("test-closed", "Exposure to other machines, and the switch to WireGuard", goTestOutput),
		target("test-wan", "NAT, latency and packet loss", goTestOutput),
		target("test-vm", "IPVS, cgroup v2 and kernel WireGuard", goTestOutput),
		target("test-power", "Power loss", goTestOutput),
		target("test-package", "The Debian package's life cycle", lines(`^(test-package): passed`, `^FAIL: (.*)`)),
		goTests("containers-check", "The cluster in containers"),
		target("test-containers-vm", "The cluster in containers, with IPVS", goTestOutput),
		target("conformance-ipvs", "The conformance sample and Service specs with IPVS", printedSpecs),
		target("conformance-wan", "The conformance sample behind NAT", printedSpecs),

		goTests("test-clients", "The Python and JavaScript clients and kopf, compared with Kubernetes"),
		goTests("test-databases", "PostgreSQL, Patroni and Redis"),
		goTests("test-docker-compose", "The same projects with Docker Compose"),
		goTests("test-compose-sequences", "Random sequences with Docker Compose"),
		goTests("test-compose-applications", "Real applications with Docker Compose"),
		target("test-envtest", "Other projects' envtest packages, without the known differences", goTestOutput),
		goTests("test-sops", "The same encrypted files with SOPS"),
		goTests("test-helm", "Helm and Flux"),
		goTests("test-login", "OIDC login"),
		goTests("test-monitoring", "The same queries against Prometheus"),
		goTests("test-operators", "Third-party operators"),
		goTests("test-plugins", "Third-party CSI drivers and device plugins"),
		target("test-promql", "Prometheus' PromQL tests", goTestOutput).with("-v"),
		target("screenshots", "Accessibility of the dashboard", goTestOutput),
		target("soak", "Two hours of churn, rollouts and backups", goTestOutput),

		target("bench", "", figures("comparison")),
		target("bench-api", "", figures("api")).with("-run failover"),
		target("bench-growth", "", figures("growth")).with("-run growth"),
		Suite{"bench-idle", "", "make bench-growth", figures("growth")}.with("-run idle"),
		Suite{"bench-agents", "", "make bench-overload", figures("overload")}.with("-run ^agents"),
		// The default rate can saturate two cores, and a recovery needs spare capacity.
		target("bench-overload", "", figures("overload")).with("-churn-rate 10"),
		target("bench-store", "", figures("store")).with(`-run "put/members=3/callers=64|list|watchers=1000"`),
		target("bench-podstart", "", figures("podstart")).with("-bench PodStart"),
		Suite{"bench-podcost", "", "make bench-podstart", figures("podcost")}.with("-bench PodCost"),
		target("bench-install", "", figures("install")),
		target("bench-writes", "", figures("writes")),
		target("bench-failover", "", figures("failover")),
		target("bench-ingress", "", figures("ingress")),
		target("bench-dashboard", "", goBenchmarks),
		target("bench-volumes", "", goBenchmarks),
		target("bench-wan", "", goBenchmarks),
	}
}
