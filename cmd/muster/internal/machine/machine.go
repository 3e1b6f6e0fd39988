// Package machine creates a cluster, or adds machines to one, by running install.sh on them over SSH.
//
// A run inspects all machines, decides on a plan, installs the packages, and then joins the machines. It derives its
// progress from the machines and the cluster, so the same command continues after an interruption.
package machine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/machine/ssh"
	"github.com/musterhq/muster/sdk"
)

// Config describes a command.
type Config struct {
	Targets []Target
	SSH     ssh.Client
	// From is the directory or URL of the release. Build selects the checkout in the current directory instead.
	From  string
	Build bool
	// Via is the SSH destination of a server through which to reach the API. It may be empty.
	Via      string
	Firewall Firewall
	// Timeout limits the wait for one machine to become ready.
	Timeout time.Duration
	DryRun  bool
	// Verbose shows the standard output of install.sh, in addition to its warnings and errors.
	Verbose bool
	// Password returns the sudo password for a destination.
	Password func(destination string) (string, error)
	// CheckSettings rejects configuration keys and values that a role does not accept.
	CheckSettings func(Target) error
	// Out receives the plan and the result. Several goroutines write to Progress and Stderr.
	Out, Progress, Stderr io.Writer
}

// machine is a target with what the run has learned and decided.
type machine struct {
	Target
	facts
	session *ssh.Session
	// subnet is the chosen address, with its prefix length.
	subnet        netip.Prefix
	packageName   string
	opensFirewall bool
}

func (m *machine) wrap(err error) error { return fmt.Errorf("%s: %w", m.Destination, err) }

// each calls do for every machine, and returns all errors.
func each(machines []*machine, do func(*machine) error) error {
	var failures []error
	for _, m := range machines {
		if err := do(m); err != nil {
			failures = append(failures, m.wrap(err))
		}
	}
	return errors.Join(failures...)
}

// run is one command.
type run struct {
	Config
	machines []*machine
	// first creates the cluster. It is nil when machines are added.
	first *machine
	// script is install.sh. With Build, release is nil until the plan is accepted.
	script          []byte
	release         *release
	checkoutVersion string

	access  kubeconfig.Access
	client  *sdk.Client
	tunnel  *ssh.Tunnel
	cluster clusterState
}

// Init creates a cluster on the first target, joins the others, and merges the cluster into a kubeconfig file.
func Init(ctx context.Context, config Config, kubeconfigPath string) error {
	if err := checkKubeconfig(kubeconfigPath); err != nil {
		return unchanged(err)
	}
	r := &run{Config: config}
	defer r.close()
	if err := r.prepareInit(ctx); err != nil || r.DryRun {
		return unchanged(err)
	}
	return resumable(r.create(ctx, kubeconfigPath))
}

// Add joins the targets to a cluster.
func Add(ctx context.Context, config Config, access kubeconfig.Access) error {
	r := &run{Config: config, access: access}
	defer r.close()
	if err := r.prepareAdd(ctx); err != nil || r.DryRun {
		return unchanged(err)
	}
	r.revokeLeftovers(ctx)
	if err := r.installAll(ctx); err != nil {
		return resumable(err)
	}
	if err := r.joinAll(ctx); err != nil {
		return resumable(err)
	}
	_, _ = fmt.Fprintln(r.Out, "All machines are Ready.")
	return nil
}

func unchanged(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w\nNo machine was changed", err)
}

func resumable(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w\nTo continue, run the command again", err)
}

func (r *run) create(ctx context.Context, kubeconfigPath string) error {
	if err := r.installAll(ctx); err != nil {
		return err
	}
	if err := r.start(ctx, r.first); err != nil {
		return r.first.wrap(err)
	}
	if r.client == nil {
		if err := r.logIn(ctx); err != nil {
			return r.first.wrap(err)
		}
	}
	r.revokeLeftovers(ctx)
	// The cluster is usable even if another machine fails.
	advice, err := r.mergeKubeconfig(ctx, kubeconfigPath)
	if err != nil {
		return err
	}
	err = r.joinAll(ctx)
	_, _ = fmt.Fprint(r.Out, advice)
	if err == nil {
		_, _ = fmt.Fprintln(r.Out, "All machines are Ready. To list them, run: kubectl get nodes")
	}
	return err
}

func (r *run) close() {
	r.disconnect()
	for _, m := range r.machines {
		if m.session != nil {
			m.session.Close()
		}
	}
}

func (r *run) say(m *machine, text string) {
	_, _ = fmt.Fprintf(r.Progress, "%s: %s\n", cmp.Or(m.Name, m.Destination), text)
}

func (r *run) warn(text string) { _, _ = fmt.Fprintf(r.Stderr, "Warning: %s\n", text) }
