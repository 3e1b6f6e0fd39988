package upgrader

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"runtime"
	"slices"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/order"
	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/release"
	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/upgradestatus"
	"github.com/musterhq/muster/cmd/muster/internal/host/upgrade/layout"
	"github.com/musterhq/muster/internal/security/pki"
)

// task is a version that the machine should run.
type task struct {
	// serial of the order; 0 for a version from the package manager.
	serial  int64
	version string
	binary  order.Binary // to fetch, if it is not zero
	timeout time.Duration
}

// rejection fails a task before the symlink is switched. After any other error the task is retried.
type rejection struct{ error }

// follow starts the machine's task if it may, and publishes a report.
func (u *upgrader) follow(ctx context.Context, s coordinator, current string) (busy bool, err error) {
	view, err := s.read(ctx, u.record.Seen)
	if err != nil {
		return false, err
	}
	if view.order.Serial > u.record.Seen {
		u.record.Seen = view.order.Serial
		if err := u.save(); err != nil {
			return false, err
		}
	}
	t, ok := u.taskOf(view, current)
	// A package may have been installed during the read. Its version would wrongly count as reached.
	if link, err := u.Layout.Current(); err != nil || link != current {
		return true, err
	}
	if !ok {
		return view.running, s.publish(ctx, u.report(current, u.record.Last))
	}
	attempt := upgradestatus.Attempt{Serial: t.serial, Target: t.version, State: upgradestatus.Reached}
	if t.version != current {
		err = u.begin(ctx, s, t, current)
	}
	switch {
	case u.record.Trial != nil || upgradestatus.Overtaken(err):
		return true, err
	case errors.As(err, &rejection{}):
		attempt.State, attempt.Detail = upgradestatus.Failed, fmt.Sprintf("%v; the machine stays at %s", err, current)
		u.Logger.Error("version rejected", "version", t.version, "cause", err)
	case err != nil:
		attempt.State, attempt.Detail = upgradestatus.Waiting, fmt.Sprintf("%.500s", err)
		if attempt != u.waiting {
			u.Logger.Info("version change is waiting", "version", t.version, "cause", err)
		}
		u.waiting = attempt
		return true, s.publish(ctx, u.report(current, attempt))
	}
	u.record.Last, u.record.Followed = attempt, max(u.record.Followed, t.serial)
	return true, errors.Join(u.save(), u.Layout.ClearWanted())
}

// taskOf defers the package manager's version while an order is running.
func (u *upgrader) taskOf(v view, current string) (task, bool) {
	o := v.order
	switch {
	case !v.mine || o.Serial <= u.record.Followed:
		wanted := u.Layout.Wanted()
		return task{version: wanted, timeout: DefaultTimeout}, wanted != "" && !v.running
	case !o.Back:
		return task{o.Serial, o.Version, o.Binaries[runtime.GOARCH], o.Timeout}, true
	case current == o.Version:
		return task{serial: o.Serial, version: u.record.Previous, timeout: o.Timeout}, true
	}
	return task{serial: o.Serial, version: current}, true
}

// begin runs all steps that do not affect the running version, and then records the trial.
func (u *upgrader) begin(ctx context.Context, s coordinator, t task, current string) error {
	if err := u.fetch(ctx, t); err != nil {
		return err
	}
	if err := u.checkProgram(ctx, t); err != nil {
		return rejection{err}
	}
	services, err := u.machine.services(ctx)
	if err != nil {
		return err
	}
	if len(services) == 0 { // as when the version in use is in a crash loop
		services = slices.DeleteFunc(slices.Clone(u.record.Services), func(name string) bool { return u.machine.stopped(ctx, name) })
	}
	if len(services) == 0 {
		return fmt.Errorf("no systemd service runs %s", u.Layout.Link())
	}
	attempt := upgradestatus.Attempt{Serial: t.serial, Target: t.version, State: upgradestatus.Trying,
		Begun: time.Now(), Level: u.cluster.level, Until: time.Now().Add(upgradestatus.TurnTimeout(t.timeout))}
	if err := s.claim(ctx, u.report(current, attempt)); err != nil {
		return err
	}
	u.record.Last, u.record.Followed, u.record.Services = attempt, max(u.record.Followed, t.serial), services
	u.record.Trial = &trial{From: current, To: t.version, Timeout: t.timeout}
	return u.save()
}

func (u *upgrader) fetch(ctx context.Context, t task) error {
	if t.binary == (order.Binary{}) {
		return nil
	}
	if digest, err := layout.Digest(u.Layout.Binary(t.version)); err == nil && digest == t.binary.SHA256 {
		return nil
	} else if err == nil && t.version == u.record.Previous {
		return rejection{fmt.Errorf("a different binary is kept as version %s for rollback: omit --from to use that binary", t.version)}
	}
	members, err := u.cluster.members(ctx, false)
	if err != nil {
		return err
	}
	var servers []string
	for _, m := range members {
		servers = append(servers, m.GetRestAddress())
	}
	transport := &http.Transport{TLSClientConfig: u.cluster.pair.PeerTLS(pki.IsServer)}
	defer transport.CloseIdleConnections()
	err = release.Pull(ctx, transport, servers, t.binary, func(content io.Reader) error {
		return u.Layout.Install(t.version, content, t.binary.SHA256)
	})
	// Retrying fixes neither a checksum mismatch nor a disk error.
	if disk := (*os.PathError)(nil); errors.Is(err, layout.ErrDigest) || errors.As(err, &disk) {
		return rejection{err}
	}
	return err
}

// checkProgram detects a binary that is missing, for another architecture, or of another version.
func (u *upgrader) checkProgram(ctx context.Context, t task) error {
	if t.version == "" {
		return errors.New("no previous version is recorded: specify one with `muster upgrade VERSION`")
	}
	if !slices.Contains(u.Layout.Versions(), t.version) {
		return fmt.Errorf("version %s is not on the machine: run `muster upgrade %[1]s --from FILE` with a binary for %s", t.version, runtime.GOARCH)
	}
	reported, err := versionOf(ctx, u.Layout.Binary(t.version))
	if err == nil && t.binary != (order.Binary{}) && !order.SameVersion(t.version, reported) {
		mismatch := fmt.Errorf("the binary is version %s, not %s: specify the version that its `muster version` prints", reported, t.version)
		return errors.Join(mismatch, os.Remove(u.Layout.Binary(t.version)))
	}
	return err
}
