// Package remote runs the doctor and reads the journal of a machine over SSH. It does not need the cluster's API.
package remote

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/machine/login"
	"github.com/musterhq/muster/cmd/muster/internal/machine/ssh"
	"github.com/musterhq/muster/internal/text/shell"
)

// doctorTimeout ends a doctor that a failed disk blocks.
const doctorTimeout = 3 * time.Minute

// Client logs in to machines.
type Client struct {
	SSH ssh.Client
	// Password returns the sudo password for a destination.
	Password func(destination string) (string, error)
}

// asRoot calls use with a root shell.
func (c Client) asRoot(ctx context.Context, at kubeconfig.Login, use func(*ssh.Session) error) error {
	if at.Destination == "" {
		return login.ErrUnknown
	}
	session, err := login.Client(c.SSH, at).Open(ctx, at.Destination)
	if err != nil {
		return err
	}
	defer session.Close()
	if err := session.BecomeRoot(ctx, func() (string, error) { return c.Password(at.Destination) }); err != nil {
		return err
	}
	return use(session)
}

// Finding is in the JSON output of `muster doctor`, whose package builds only for Linux. Its text is untrusted.
type Finding struct {
	Check  string `json:"check"`
	Status string `json:"status"`
	Detail string `json:"detail"`
	Remedy string `json:"remedy,omitempty"`
}

// Failed reports whether the check has failed. A warning is no failure.
func (f Finding) Failed() bool { return f.Status == "failed" }

// doctorScript succeeds if the doctor has printed findings, even failed ones.
const doctorScript = `export PATH="$PATH:/usr/local/bin:/usr/sbin:/sbin"
command -v muster >/dev/null || { echo 'Muster is not installed: "muster machine add" installs it' >&2; exit 1; }
dir=$(sed -n -E "s/^data-dir:[[:space:]]*[\"']?([^\"'#]*[^\"'#[:space:]]).*/\1/p" /etc/muster/muster.yaml 2>/dev/null | tail -n 1)
findings=$(muster doctor ${dir:+--data-dir "$dir"} -o json)
[ -n "$findings" ] && printf '%s\n' "$findings"`

// Doctor runs `muster doctor` on a machine.
func (c Client) Doctor(ctx context.Context, at kubeconfig.Login) (findings []Finding, err error) {
	err = c.asRoot(ctx, at, func(session *ssh.Session) error {
		ctx, cancel := context.WithTimeoutCause(ctx, doctorTimeout, fmt.Errorf("no result within %v: check the machine's disks", doctorTimeout))
		defer cancel()
		out, err := session.Query(ctx, doctorScript)
		if err == nil {
			err = json.Unmarshal(out, &findings)
		}
		if err != nil {
			return fmt.Errorf("run muster doctor: %w", err)
		}
		return nil
	})
	return findings, err
}

// LogQuery selects lines of the journal.
type LogQuery struct {
	// Since may be zero.
	Since time.Time
	// Lines is the number of the most recent lines, or negative for all.
	Lines  int
	Follow bool
}

func (q LogQuery) command() string {
	lines := "all"
	if q.Lines >= 0 {
		lines = strconv.Itoa(q.Lines)
	}
	words := []string{
		"journalctl", "--unit=muster", "--unit=muster-server", "--unit=muster-agent", "--unit=muster-upgrade",
		"--no-pager", "--no-hostname", "--output=short-iso",
	}
	if !q.Since.IsZero() {
		words = append(words, "--since=@"+strconv.FormatInt(max(q.Since.Unix(), 0), 10))
	}
	if q.Follow {
		words = append(words, "--follow")
	}
	return shell.Join(append(words, "--lines="+lines)...)
}

// Logs shows each line of the journal of Muster's services.
func (c Client) Logs(ctx context.Context, at kubeconfig.Login, query LogQuery, show func(string)) error {
	return c.asRoot(ctx, at, func(session *ssh.Session) error { return session.Stream(ctx, query.command(), show) })
}
