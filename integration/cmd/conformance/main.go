// Command conformance runs Kubernetes' conformance suite against a cluster and
// prints how each spec ended. `make conformance` makes the suite, its images and
// the cluster first.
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
	flag.StringVar(&o.Suite, "suite", "build/conformance/e2e.test", "the suite, built by scripts/conformance")
	flag.StringVar(&o.Ginkgo, "ginkgo", "build/conformance/ginkgo", "the program that runs the suite")
	flag.IntVar(&o.Procs, "procs", 4, "run so many specs at once, but those that want to be alone")
	flag.StringVar(&o.Kubectl, "kubectl", "bin/kubectl", "the kubectl that the suite calls")
	flag.StringVar(&o.Kubeconfig, "kubeconfig", os.Getenv("KUBECONFIG"), "`file` that says where the cluster is")
	flag.StringVar(&o.Dir, "out", "build/conformance", "`directory` for report.json, suite.log and summary.txt")
	flag.DurationVar(&o.Timeout, "timeout", 3*time.Hour, "end the run by then")
	focus := flag.String("focus", "", "run specs whose names match this regular `expression`")
	part := flag.Bool("sample", false, "run the specs of sample.txt")
	stable := flag.Bool("stable", false, "run the suite's other stable specs in place of the conformance specs")
	autoscaling := flag.Bool("autoscaling", false, "run the suite's specs about autoscalers instead: half an hour and more")
	policies := flag.Bool("networkpolicies", false, "run the suite's specs about NetworkPolicies instead")
	network := flag.Bool("network", false, "run the suite's further specs about Services and the network instead")
	all := flag.Bool("all", false, "run those of skips.txt or skips-stable.txt, too")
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
	case *policies:
		o.Choice = conformance.NetworkPolicies
	case *network:
		o.Choice = conformance.Network
	}
	if !*all {
		o.Skips, err = o.Choice.Skips()
	}
	return o, sample, err
}
