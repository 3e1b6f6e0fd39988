package gitsource

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/fetch"
	"github.com/musterhq/muster/internal/model/gitstatus"
)

// scanTimeout is short, because the runner can scan a server that this machine cannot reach.
const scanTimeout = 10 * time.Second

const interceptionWarning = "Unless the operator has replaced the keys, the connection is intercepted."

// pinHostKeys sets the spec's host keys. It returns false if the runner must scan them.
func (a *addition) pinHostKeys(ctx context.Context) (pinned bool, err error) {
	o := a.options
	u := a.spec.url()
	switch {
	case u.Scheme != fetch.SSH:
		return true, nil
	case a.spec.Settings.KnownHosts != "" && !o.Rescan && len(o.Fingerprints) == 0:
		keys, err := fetch.ParseHostKeys([]byte(a.spec.Settings.KnownHosts), u)
		a.spec.Settings.KnownHosts = knownHosts(keys) // The user's file may list many other servers.
		return true, err
	case a.Remote != nil:
		return false, nil // A server connects to no address that a user has given.
	case !o.DryRun && a.stored != nil && a.stored.State == gitstatus.SourceFailed && a.stored.failsWith(gitstatus.CauseHostKey):
		return false, nil // The host name may lead this machine to another server.
	}
	scanCtx, cancel := context.WithTimeout(ctx, scanTimeout)
	defer cancel()
	keys, err := fetch.ScanHostKeys(scanCtx, u)
	switch {
	case err == nil:
		return true, a.confirmHostKeys(keys)
	case o.DryRun, ctx.Err() != nil:
		return false, fmt.Errorf("read the host keys of %s: %w; or supply them with --known-hosts-file", u.Host, err)
	}
	a.note("This machine cannot reach %s, so the cluster reads its host keys.", u.Host)
	return false, nil
}

// pinThroughRunner confirms the keys that the runner reports. Until then, the runner does not log in.
func (a *addition) pinThroughRunner(ctx context.Context) error {
	result, err := a.await(ctx, a.stored)
	if err != nil {
		return fmt.Errorf("%w\nThe host keys are not confirmed: repeat this command afterwards", err)
	}
	if result.Status.Suspended {
		return result.errSuspended()
	}
	offered := a.spec.Settings.KnownHosts
	if result.failsWith(gitstatus.CauseHostKey) {
		offered = strings.Join(result.Status.Failure.HostKeys, "\n")
	}
	if result.Status.Failure != nil && (offered == "" || result.failsWith(gitstatus.CauseUnreachable)) {
		return fmt.Errorf("%s\nThe host keys are not confirmed: correct the cause, and repeat this command",
			printable(result.Status.Failure.Message))
	}
	keys, err := fetch.ParseHostKeys([]byte(offered), a.spec.url())
	if err != nil {
		return err
	}
	if err := a.confirmHostKeys(keys); err != nil {
		return fmt.Errorf("%w\nThe source is stored, but does not trust these keys: repeat this command, or run `%s`", err, a.spec.command("remove"))
	}
	return a.write(ctx)
}

// confirmHostKeys pins only the keys that the user has confirmed. An attacker can offer a genuine key alongside others.
func (a *addition) confirmHostKeys(keys []fetch.HostKey) error {
	offer := fmt.Sprintf("The server %s has these SSH host keys:\n", a.spec.url().Host)
	var confirmed []fetch.HostKey
	for _, key := range keys {
		offer += fmt.Sprintf("  %-20s %s\n", key.Type, key.Fingerprint)
		if len(a.options.Fingerprints) == 0 || slices.Contains(a.options.Fingerprints, key.Fingerprint) {
			confirmed = append(confirmed, key)
		}
	}
	if len(confirmed) == 0 {
		return fmt.Errorf("no host key matches --host-key. %sCheck the URL and the fingerprint: the connection may be intercepted", offer)
	}
	isPinned := func(key fetch.HostKey) bool { return strings.Contains(a.spec.Settings.KnownHosts, key.Line) }
	haveChanged := a.spec.Settings.KnownHosts != "" && !slices.ContainsFunc(keys, isPinned)
	if len(a.options.Fingerprints) == 0 && a.Remote != nil {
		return a.offerHostKeys(keys, haveChanged)
	}
	if haveChanged {
		offer += "None of them is a pinned key. " + interceptionWarning + "\n"
	}
	if len(a.options.Fingerprints) == 0 {
		if err := a.confirm(offer + "Compare them with the fingerprints that the server's operator publishes."); err != nil {
			return fmt.Errorf("confirm the host keys (--host-key FINGERPRINT needs no prompt): %w", err)
		}
	}
	a.spec.Settings.KnownHosts = knownHosts(confirmed)
	return nil
}

func knownHosts(keys []fetch.HostKey) string {
	var text strings.Builder
	for _, key := range keys {
		text.WriteString(key.Line + "\n")
	}
	return text.String()
}
