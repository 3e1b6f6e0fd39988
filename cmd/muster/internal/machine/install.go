package machine

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/musterhq/muster/cmd/muster/internal/machine/ssh"
	"github.com/musterhq/muster/internal/text/shell"
)

// parallelInstalls limits the uploads that share this computer's uplink.
const parallelInstalls = 5

// options returns the options of install.sh for a machine.
func (m *machine) options(options ...string) []string {
	if m.Role != "" {
		options = append(options, "--role", string(m.Role))
	}
	for _, pair := range m.pairs() {
		options = append(options, "--set", pair)
	}
	return options
}

// step runs a script that changes a machine.
func (r *run) step(ctx context.Context, m *machine, title, script string) error {
	r.say(m, title)
	err := m.session.Run(ctx, script, func(line string) { r.say(m, "  "+line) })
	if err != nil {
		return fmt.Errorf("%s failed:\n  %w", title, err)
	}
	return nil
}

// installCommand calls a shell function, so the token is no process's argument.
func (r *run) installCommand(m *machine, token string, options ...string) string {
	options = append(options, "--from", ".", "--timeout", strconv.Itoa(int(r.Timeout/time.Second)))
	if token != "" || (m != r.first && m.needsToken()) {
		options = append(options, "--set", joinSetting)
	}
	command := shell.Join(slices.Concat([]string{"run_install", token}, m.options(options...))...)
	if !r.Verbose {
		command += " >/dev/null" // The script's next steps are for a manual installation.
	}
	return command
}

// installAll installs the packages and opens the firewalls, but starts no service.
func (r *run) installAll(ctx context.Context) error {
	failures := make([]error, len(r.machines))
	var group errgroup.Group
	group.SetLimit(parallelInstalls)
	for i, m := range r.machines {
		group.Go(func() error {
			failures[i] = r.install(ctx, m)
			return failures[i]
		})
	}
	if err := group.Wait(); err != nil {
		return each(r.machines, func(m *machine) error { return failures[slices.Index(r.machines, m)] })
	}
	return each(r.machines, func(m *machine) error { return r.offerFirewall(ctx, m) })
}

func (r *run) install(ctx context.Context, m *machine) error {
	r.say(m, fmt.Sprintf("uploading %s (%d MiB)", m.packageName, len(r.release.files[m.packageName])>>20))
	if err := m.session.Do(ctx, "enter_upload_dir"); err != nil {
		return fmt.Errorf("create a directory for the upload: %w", err)
	}
	for _, name := range []string{scriptName, sumsName, m.packageName} {
		if err := m.session.Upload(ctx, name, r.release.files[name]); err != nil {
			return fmt.Errorf("upload %s: %w", name, err)
		}
	}
	if m.running {
		return nil
	}
	script := shell.Join("forget_other_roles", string(m.Role))
	if m.member == nil {
		script += " && forget_address"
	}
	if err := m.session.Do(ctx, script); err != nil {
		return fmt.Errorf("update the configuration: %w", err)
	}
	return r.step(ctx, m, "installing", r.installCommand(m, "", "--no-start"))
}

// start starts a machine's service, and lets install.sh check the machine.
func (r *run) start(ctx context.Context, m *machine) error {
	var failure error
	switch {
	case !m.needsToken() && r.needsRestart(ctx, m):
		return r.withToken(ctx, m, func(token string) error {
			return r.step(ctx, m, "restarting", m.stopCommand()+r.installCommand(m, token))
		})
	case !m.needsToken() && len(m.Settings) == 0 && slices.ContainsFunc(r.machines, (*machine).awaitsSuccession):
		return nil // The checks would only report the failed machine.
	case !m.needsToken():
		return r.step(ctx, m, "checking", r.installCommand(m, ""))
	case m == r.first && r.client == nil:
		failure = r.step(ctx, m, "creating the cluster", r.installCommand(m, ""))
	default:
		if err := r.checkReach(ctx, m); err != nil {
			return err
		}
		if err := r.freeName(ctx, m); err != nil {
			return err
		}
		failure = r.withToken(ctx, m, func(token string) error { return r.step(ctx, m, "joining", r.installCommand(m, token)) })
	}
	if failure != nil && !ssh.HasFailed(failure) {
		return failure
	}
	if err := m.readInstallation(ctx, r.script); err != nil {
		return err
	}
	if m.member == nil || !m.opensFirewall {
		return failure
	}
	// Only a member knows the cluster's CIDRs, so the checks may have failed for lack of these rules.
	if err := r.openFirewall(ctx, m); err != nil || failure == nil {
		return err
	}
	return r.start(ctx, m)
}

// joinAll joins one machine at a time, the servers first, so that a failure cannot cost the quorum.
func (r *run) joinAll(ctx context.Context) error {
	ordered := slices.Clone(r.machines)
	slices.SortStableFunc(ordered, func(a, b *machine) int { return a.joinOrder() - b.joinOrder() })
	for _, m := range ordered {
		if m != r.first {
			if err := r.start(ctx, m); err != nil {
				return m.wrap(err)
			}
		}
		if err := r.awaitReady(ctx, m); err != nil {
			return m.wrap(err)
		}
		if m.Role == Both {
			r.revokeNodeTokens(ctx, m)
		}
		if m.succession != nil && m.Role != Server {
			if err := m.succession.Traits.Apply(ctx, r.client, m.Name); err != nil {
				return m.wrap(err)
			}
		}
	}
	// A volume's standby may be on a machine that has only now started.
	return each(ordered, func(m *machine) error { return r.completeSuccession(ctx, m) })
}

// joinOrder lets an interrupted server continue before a new server joins.
func (m *machine) joinOrder() int {
	switch {
	case m.Role == Node:
		return 2
	case m.needsToken():
		return 1
	}
	return 0
}
