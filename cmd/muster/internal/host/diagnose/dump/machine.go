package dump

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/host/diagnose/doctor"
	"github.com/musterhq/muster/cmd/muster/internal/host/diagnose/health"
	"github.com/musterhq/muster/cmd/muster/internal/identity/certificates"
)

const (
	healthTimeout = 5 * time.Second
	journalLines  = "10000"
	journalBytes  = 16 << 20
)

// thisMachine needs no cluster. The journal also has the output of processes that have exited.
func (d *Dump) thisMachine(ctx context.Context) {
	d.progress("inspecting this machine")
	if journal, err := d.config.Journal(ctx); err != nil {
		d.missing("this machine's journal", err)
	} else {
		d.add("this-machine/journal.txt", d.journal(journal))
	}
	d.certificates()
	d.health(ctx)
	findings := d.config.Doctor(ctx)
	for i := range findings {
		f := &findings[i]
		f.Detail, f.Remedy = redact(f.Detail), redact(f.Remedy)
		if f.Status != doctor.OK {
			d.addProblem(machines, "this machine: %s: %s", f.Check, f.Detail)
		}
	}
	d.addJSON("this-machine/doctor.json", findings)
}

// certificates needs no server, and may explain why none responds.
func (d *Dump) certificates() {
	all, err := d.config.Certificates()
	if err != nil {
		d.missing("this machine's certificates", err)
	}
	for _, c := range all {
		if c.Status != certificates.OK {
			d.addProblem(machines, "this machine: %s: %s", c.File, c)
		}
	}
	if len(all) > 0 {
		d.addJSON("this-machine/certificates.json", all)
	}
}

func (d *Dump) health(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	reports, err := d.config.Health(ctx)
	if errors.Is(err, health.ErrNoMember) { // for example, on a laptop
		return
	}
	if err != nil {
		d.missing("this machine's health", err)
		return
	}
	for _, r := range reports {
		d.noteHealth(r)
	}
	d.addJSON("this-machine/health.json", reports)
}

// noteHealth redacts a report in place, and adds its problems to the summary.
func (d *Dump) noteHealth(r health.Report) {
	for i := range r.Checks {
		c := &r.Checks[i]
		c.Detail = redact(c.Detail)
		if c.Status != health.OK {
			d.addProblem(machines, "%s %s: %s: %s", r.Part, r.Name, c.Name, c.Detail)
		}
	}
}

// Journal reads the last journal lines of Muster's services, newest first, so that the size limit drops the oldest.
func Journal(ctx context.Context) ([]byte, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c := exec.CommandContext(ctx, "journalctl", "--unit=muster", "--unit=muster-server", "--unit=muster-agent", "--unit=muster-upgrade",
		"--lines="+journalLines, "--reverse", "--output=short-iso", "--all", "--quiet", "--no-pager")
	var message bytes.Buffer
	c.Stderr, c.WaitDelay = &message, time.Second
	pipe, err := c.StdoutPipe()
	if err == nil {
		err = c.Start()
	}
	if err != nil {
		return nil, fmt.Errorf("run journalctl: %w", err)
	}
	out, err := io.ReadAll(io.LimitReader(pipe, journalBytes))
	if len(out) == journalBytes {
		cancel()
	}
	if err = errors.Join(err, c.Wait()); len(out) > 0 {
		return out, nil
	}
	if err != nil {
		return nil, fmt.Errorf("run journalctl: %w: %s", err, bytes.TrimSpace(message.Bytes()))
	}
	return nil, errors.New("the journal has no entries from Muster's services, or reading them requires root")
}
