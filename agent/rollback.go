package agent

import (
	"context"
	"os"
	"os/exec"
	"time"

	"github.com/musterhq/muster/agent/network"
	"github.com/musterhq/muster/agent/node"
	"github.com/musterhq/muster/internal/model/nodefault"
)

// withdrawTimeout limits how long unresponsive servers delay the agent's exit.
const withdrawTimeout = 2 * time.Second

// withdrawFaults waits until ctx ends, and removes the faults from the Node if another binary will run next. After
// a rollback, nothing else would remove them, and NetworkUnavailable would keep its taint. A later version finds
// the faults again.
func (a *Agent) withdrawFaults(ctx context.Context, registrar *node.Registrar) error {
	<-ctx.Done()
	self, ok := a.nodes.Get("", a.cfg.NodeName)
	if !ok || !isReplaced(os.Args[0]) {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), withdrawTimeout)
	defer cancel()
	none := wantedFaults(self, nodefault.Fault{}, network.Health{Known: true})
	if err := registrar.SetFaults(ctx, self, none); err != nil {
		a.cfg.Logger.Warn("node status update failed", "error", err)
	}
	return nil
}

// isReplaced reports whether a command names a binary other than that of this process.
func isReplaced(command string) bool {
	path, _ := exec.LookPath(command) // Stat fails if this does.
	next, nextErr := os.Stat(path)
	own, ownErr := os.Stat("/proc/self/exe")
	return nextErr == nil && ownErr == nil && !os.SameFile(next, own)
}
