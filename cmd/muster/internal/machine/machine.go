// Package machine creates a cluster, and adds, repairs, replaces and removes its machines over SSH.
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
	"github.com/musterhq/muster/internal/model/settings"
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
	// Set has the KEY=VALUE pairs of --set, which are also in each target's settings.
	Set []string
	// AcceptLoss allows giving up the data of volumes.
	AcceptLoss bool
	Drain      Drain
	// Confirm asks the user to accept the printed plan. ConfirmOnTerminal accepts the plan if it cannot ask.
	Confirm, ConfirmOnTerminal func() error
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
	// hasDefaultRole is true if neither the user nor the machine has chosen the role.
	hasDefaultRole bool
	// succession is nil unless the machine takes the place of a dead machine.
	succession *succession
	// restarts is true if a running service must start again. wasRemoved is true if the cluster has removed the server.
	restarts, wasRemoved bool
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
	leavers  []*leaver
	// first creates the cluster, or is one of its servers. It is nil when the kubeconfig gives access to the cluster.
	first *machine
	// kubeconfigPath is the file that Init changes.
	kubeconfigPath string
	// repairs is true if a blank machine may succeed a dead machine.
	repairs bool
	// hasWoken is true if the run has started servers before its plan.
	hasWoken bool
	// shared are the settings that the cluster stores.
	shared settings.Values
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
	r := &run{Config: config, kubeconfigPath: kubeconfigPath, repairs: true}
	defer r.close()
	if err := r.prepareInit(ctx); err != nil || r.DryRun {
		return r.unplanned(err)
	}
	if r.first == nil {
		return resumable(r.add(ctx))
	}
	return resumable(r.create(ctx, kubeconfigPath))
}

// Add joins the targets to a cluster.
func Add(ctx context.Context, config Config, access kubeconfig.Access) error {
	r := &run{Config: config, access: access, repairs: true}
	defer r.close()
	if err := r.prepareAdd(ctx); err != nil || r.DryRun {
		return r.unplanned(err)
	}
	return resumable(r.add(ctx))
}

func (r *run) add(ctx context.Context) error {
	r.revokeLeftovers(ctx)
	if err := r.installAll(ctx); err != nil {
		return err
	}
	if err := r.join(ctx); err != nil {
		return err
	}
	_, _ = fmt.Fprintln(r.Out, "All machines are Ready.")
	return nil
}

// join stores the cluster's settings, joins the machines, and records them in the kubeconfig.
func (r *run) join(ctx context.Context) error {
	if err := r.storeSharedSettings(ctx); err != nil {
		return err
	}
	err := r.joinAll(ctx)
	if ctx.Err() == nil && !errors.Is(err, ssh.ErrClosed) {
		r.updateKubeconfig(ctx)
	}
	return err
}

// unplanned describes an error that occurred before the plan was accepted.
func (r *run) unplanned(err error) error {
	if r.hasWoken {
		return err
	}
	return unchanged(err)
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
	advice += r.saveRecoveryKey(ctx)
	err = r.join(ctx)
	_, _ = fmt.Fprint(r.Out, advice)
	if err == nil {
		_, _ = fmt.Fprintln(r.Out, "All machines are Ready. To list them, run: kubectl get nodes")
	}
	return err
}

func (r *run) close() {
	r.disconnect()
	r.closeLeavers()
	for _, m := range r.machines {
		if m.session != nil {
			m.session.Close()
		}
	}
}

func (r *run) say(m *machine, text string) { r.report(cmp.Or(m.Name, m.Destination), text) }

func (r *run) report(name, text string) { _, _ = fmt.Fprintf(r.Progress, "%s: %s\n", name, text) }

func (r *run) warn(text string) { _, _ = fmt.Fprintf(r.Stderr, "Warning: %s\n", text) }
