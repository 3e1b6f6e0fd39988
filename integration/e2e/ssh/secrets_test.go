//go:build long

package ssh_test

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/process/wait"
)

// secret matches a join token and the password, but not its own text.
var secret = regexp.MustCompile(regexp.QuoteMeta(join.TokenPrefix) + "ey[J]|open-sesam[e]")

// watchArguments samples the arguments and the environment of all machines' processes until stop is called.
// The tests are not parallel, because the script that boots a machine has the password.
func watchArguments(t *testing.T) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var group sync.WaitGroup
	group.Go(func() {
		for wait.Sleep(ctx, 300*time.Millisecond) {
			processes, _ := filepath.Glob("/proc/[0-9]*")
			for _, process := range processes {
				arguments, _ := os.ReadFile(process + "/cmdline") // The process may have exited.
				environment, _ := os.ReadFile(process + "/environ")
				if secret.Match(arguments) || secret.Match(environment) {
					t.Errorf("a secret is in the arguments or the environment of %q", arguments)
					return
				}
			}
		}
	})
	return func() {
		cancel()
		group.Wait()
	}
}

// findSecrets prints the files and journal entries that have a secret.
var findSecrets = `{
	find /etc/muster /etc/systemd /home /root /run /tmp /var -xdev \
		\( -path ` + harness.Root() + ` -o -path ` + os.TempDir() + ` -o -path /root/password -o -path /var/log/journal \) -prune -o -type f -print0 |
		LC_ALL=C xargs -0 grep -lE '` + secret.String() + `' || true
	journalctl --output export | grep -aE '` + secret.String() + `' || true
} 2>/dev/null`

// checkNoTraces waits until no machine has an upload, and checks that none has a secret.
func (l *lab) checkNoTraces(t *testing.T) {
	t.Helper()
	for _, m := range l.all {
		m.Wait(t, "! ls -d /var/cache/muster-machine.*")
	}
	l.checkNoSecrets(t)
}

// checkNoSecrets waits for interrupted scripts to finish, and checks that no machine has a secret.
func (l *lab) checkNoSecrets(t *testing.T) {
	t.Helper()
	for _, m := range l.all {
		m.Wait(t, "flock /run/muster-machine.lock true")
		found := m.Must(t, findSecrets)
		if found != "" {
			t.Errorf("%s has a secret in:\n%s", m.Name, found)
		}
	}
}

// joinTokens filters the list of tokens. It omits the token that `muster start` creates for its own node.
const joinTokens = `grep -E ' join +[^(]*$'`

// checkNoValidToken queries the first machine, which is a server.
func (l *lab) checkNoValidToken(t *testing.T) {
	t.Helper()
	l.all[1].Must(t, "muster token list >tokens; ! "+joinTokens+" tokens")
}
