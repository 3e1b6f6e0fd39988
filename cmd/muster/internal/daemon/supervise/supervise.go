// Package supervise restarts a server or a node within its process, and keeps its last error in its data
// directory for `muster health` and `muster doctor`.
package supervise

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/daemon/notify"
	"github.com/musterhq/muster/internal/process/wait"
)

const (
	// The backoff stays below the 50 seconds after which a node without an agent is not Ready.
	initialBackoff, maxBackoff = time.Second, 30 * time.Second
	// stableAfter is how long a component must run before its last error is forgotten.
	stableAfter = 30 * time.Second
)

// Component is a server or a node.
type Component struct {
	// DataDir holds the last error.
	DataDir string
	Run     func(context.Context) error
	// Restart is called after Run has failed, and says whether to run it again after the backoff. repeated is
	// true if the previous run failed too, even in another process.
	Restart func(err error, repeated bool, backoff time.Duration) bool
	// Benign, if not nil, selects the errors that Supervise returns without recording them.
	Benign func(error) bool
}

// Supervise runs the component until it returns nil, ctx ends or Restart declines.
func Supervise(ctx context.Context, c Component) error {
	backoff := wait.Backoff{Initial: initialBackoff, Max: maxBackoff}
	for {
		stable := time.AfterFunc(stableAfter, c.forget)
		err := c.Run(ctx)
		if !stable.Stop() {
			backoff.Reset()
		}
		if err == nil || ctx.Err() != nil {
			c.forget()
			return err
		}
		if c.Benign != nil && c.Benign(err) {
			return err
		}
		repeated := LastError(c.DataDir) != ""
		c.record(err)
		delay := backoff.Next()
		if !c.Restart(err, repeated, delay) {
			return err
		}
		if !wait.Sleep(ctx, delay) {
			c.forget()
			return nil
		}
	}
}

func errorFile(dataDir string) string { return filepath.Join(dataDir, "last-error") }

// record ignores its errors: the disk may be the cause, and the log has the error too.
func (c Component) record(err error) {
	notify.Failed(err.Error())
	_ = os.WriteFile(errorFile(c.DataDir), []byte(err.Error()+"\n"), 0o600)
}

func (c Component) forget() {
	if os.Remove(errorFile(c.DataDir)) == nil {
		notify.Failed("")
	}
}

// LastError returns the error with which the component in a directory last stopped, on one line. It is empty if
// the component has been stable since, or was stopped on request.
func LastError(dataDir string) string {
	content, _ := os.ReadFile(errorFile(dataDir)) // A file that cannot be read adds nothing to the failed checks.
	return strings.ReplaceAll(strings.TrimSpace(string(content)), "\n", "; ")
}
