// Command conformance runs the Kubernetes conformance suite against a cluster and prints the result of each
// spec. `make conformance` first builds the suite and its images, and starts the cluster.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"syscall"
	"time"

	"github.com/musterhq/muster/integration/bench/report"
	"github.com/musterhq/muster/integration/conformance/kubernetes"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "conformance:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	o, sample, err := options()
	if err != nil {
		return err
	}
	specs, err := conformance.Run(ctx, o)
	if err != nil {
		return err
	}
	if err := report.Save(o.Dir, "specs", specs); err != nil {
		return err
	}
	summary, err := os.Create(filepath.Join(o.Dir, "summary.txt"))
	if err != nil {
		return err
	}
	defer summary.Close()
	if err := conformance.Summarize(io.MultiWriter(os.Stdout, summary), specs); err != nil {
		return err
	}
	if err := conformance.Unknown(specs, sample); err != nil {
		return err
	}
	return conformance.Conformant(specs)
}

// options reads the flags. The specs of the sample are returned beside them, if it is asked for.
func options() (conformance.Options, []conformance.Skip, error) {
	var o conformance.Options
	flag.StringVar(&o.Suite, "suite", "build/conformance/e2e.test", "path of the test binary, built by scripts/conformance/kubernetes")
	flag.StringVar(&o.Ginkgo, "ginkgo", "build/conformance/ginkgo", "path of the ginkgo binary")
	flag.IntVar(&o.Procs, "procs", 4, "number of specs to run in parallel; serial specs always run alone")
	flag.StringVar(&o.Kubectl, "kubectl", "bin/kubectl", "path of the kubectl binary that the suite uses")
	flag.StringVar(&o.Kubeconfig, "kubeconfig", os.Getenv("KUBECONFIG"), "kubeconfig `file` of the cluster")
	flag.StringVar(&o.Dir, "out", "build/conformance", "`directory` for report.json, specs.json, suite.log and summary.txt")
	flag.DurationVar(&o.Timeout, "timeout", 3*time.Hour, "time limit for the whole run")
	focus := flag.String("focus", "", "run specs whose names match this regular `expression`")
	part := flag.Bool("sample", false, "run only the specs listed in sample.txt")
	stable := flag.Bool("stable", false, "run the other stable specs instead of the conformance specs")
	autoscaling := flag.Bool("autoscaling", false, "run the autoscaling specs instead of the conformance specs; takes 30 minutes or more")
	gang := flag.Bool("gang", false, "run the gang scheduling specs instead of the conformance specs")
	policies := flag.Bool("networkpolicies", false, "run the NetworkPolicy specs instead of the conformance specs")
	network := flag.Bool("network", false, "run the additional Service and network specs instead of the conformance specs")
	plugins := flag.Bool("plugins", false, "run the mock CSI, device plugin and DRA specs instead of the conformance specs")
	local := flag.Bool("local", false, "run the local PersistentVolume specs instead of the conformance specs")
	hostpath := flag.Bool("hostpath", false, "run the hostpath CSI driver specs instead of the conformance specs")
	nfs := flag.Bool("nfs", false, "run the NFS specs instead of the conformance specs")
	all := flag.Bool("all", false, "also run the specs that the skips-*.txt files list; conformance specs are never skipped")
	flag.Parse()
	if flag.NArg() > 0 {
		return o, nil, fmt.Errorf("arguments %q; see -help", flag.Args())
	}
	var sample []conformance.Skip
	if *part {
		var err error
		if sample, err = conformance.Sample(); err != nil {
			return o, nil, err
		}
		*focus = conformance.Expression(sample)
	}
	expression, err := regexp.Compile(*focus)
	if err != nil {
		return o, nil, fmt.Errorf("-focus: %w", err)
	}
	o.Focus, o.Choice = expression, conformance.Certified
	switch {
	case *stable:
		o.Choice = conformance.Stable
	case *autoscaling:
		o.Choice = conformance.Autoscaling
	case *gang:
		o.Choice = conformance.Gang
	case *policies:
		o.Choice = conformance.NetworkPolicies
	case *network:
		o.Choice = conformance.Network
	case *plugins:
		o.Choice = conformance.Plugins
	case *local:
		o.Choice = conformance.Local
	case *hostpath:
		o.Choice = conformance.HostPath
	case *nfs:
		o.Choice = conformance.NFS
	}
	if !*all {
		o.Skips, err = o.Choice.Skips()
	}
	return o, sample, err
}
