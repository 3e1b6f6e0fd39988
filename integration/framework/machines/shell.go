package machines

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/testing/poll"
)

// Admin is a line of a script that lets kubectl act as the administrator on a server.
const Admin = "export KUBECONFIG=/var/lib/muster/server/kubeconfig\n"

// Shell runs Bash scripts as root in /root, on a machine or on an emulated guest.
type Shell struct {
	Name, Address string

	run func(ctx context.Context, script string) (string, error)
	// limit ends a script or a wait that hangs.
	limit time.Duration
}

// WithLimitOf returns a copy of the shell that waits as long as another, for scripts that depend on a guest.
func (s *Shell) WithLimitOf(other *Shell) *Shell {
	clone := *s
	clone.limit = other.limit
	return &clone
}

// WithLimit returns a copy whose scripts have another time limit.
func (s *Shell) WithLimit(limit time.Duration) *Shell { return s.WithLimitOf(&Shell{limit: limit}) }

// Must runs a script with `set -eo pipefail` and returns its output. It ends the test unless the
// script succeeds and prints each string in want.
func (s *Shell) Must(t testing.TB, script string, want ...string) string {
	t.Helper()
	out, err := s.check(t.Context(), script, want)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// Wait is like Must, but repeats the script until it succeeds.
func (s *Shell) Wait(t testing.TB, script string, want ...string) (out string) {
	t.Helper()
	attempt := func() (err error) {
		out, err = s.check(t.Context(), script, want)
		return err
	}
	// A guest's limit is a multiple of the limit of poll.
	for range s.limit/poll.Limit - 1 {
		if poll.Until(t.Context(), attempt) == nil {
			return out
		}
	}
	poll.NoError(t, attempt)
	return out
}

func (s *Shell) check(ctx context.Context, script string, want []string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, s.limit)
	defer cancel()
	out, err := s.run(ctx, "set -eo pipefail\n"+script)
	for _, text := range want {
		if !strings.Contains(out, text) {
			err = errors.Join(err, fmt.Errorf("the output lacks %q", text))
		}
	}
	if err != nil {
		return out, fmt.Errorf("%s# %s\n%s\n%w", s.Name, script, out, err)
	}
	return out, nil
}

// Apply applies a manifest as the administrator. The machine must be a server.
func (s *Shell) Apply(t testing.TB, manifest string) {
	t.Helper()
	s.Must(t, Admin+"kubectl apply -f - <<'END'\n"+manifest+"\nEND")
}

// JoinScript creates a join token for servers and nodes, and returns a line of a script that writes the
// token to the configuration file of another machine.
func (s *Shell) JoinScript(t testing.TB) string {
	t.Helper()
	token := strings.TrimSpace(s.Must(t, "muster token create --role node,server 2>/dev/null"))
	return "echo 'join: " + token + "' >>/etc/muster/muster.yaml\n"
}
