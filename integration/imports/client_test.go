package imports_test

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

func TestClientLinksNoDaemons(t *testing.T) {
	node := []string{"agent", "agent/network/podnetwork", "services/ingress", "cmd/muster/internal/cli/host", "github.com/vishvananda/netlink"}
	controlPlane := []string{"services/apiserver", "services/apiserver/internal/store/replica", "services/controllermanager"}
	for system, daemons := range map[string][]string{"darwin": node, "windows": slices.Concat(node, controlPlane)} {
		list := exec.CommandContext(t.Context(), "go", "list", "-e", "-deps", module+"cmd/muster")
		list.Env = append(os.Environ(), "GOOS="+system, "GOARCH=amd64")
		out, err := list.Output()
		deps := strings.Fields(strings.ReplaceAll(string(out), module, ""))
		if err != nil || !slices.Contains(deps, "cmd/muster/internal/cli") {
			t.Fatalf("go list: %v\n%s", err, out)
		}
		for _, daemon := range daemons {
			if slices.Contains(deps, daemon) {
				t.Errorf("the client for %s imports %s", system, daemon)
			}
		}
	}
}
