package conntrack

import (
	"fmt"
	"os"
	"runtime"
	"strconv"
	"strings"

	"github.com/musterhq/muster/agent/network/sysctl"
)

// kube-proxy's defaults for the size of the conntrack table.
const (
	maxPerCPU      = 32768
	minConnections = 131072
)

const (
	maxSetting = "net/netfilter/nf_conntrack_max"
	maxFile    = "/proc/sys/" + maxSetting
)

// Configure sets the TCP timeouts and the table size to kube-proxy's defaults. With the kernel's defaults, a
// half-closed connection expires after a minute, and the rest of a slow response is lost. It also accepts
// out-of-window packets, which would otherwise bypass NAT and make the client reset the connection. The
// sysctls exist only once a rule uses connection tracking.
func Configure(journal sysctl.Journal) error {
	if err := journal.Set(
		"net/netfilter/nf_conntrack_tcp_timeout_established=86400",
		"net/netfilter/nf_conntrack_tcp_timeout_close_wait=3600",
		"net/netfilter/nf_conntrack_tcp_be_liberal=1",
	); err != nil {
		return err
	}
	return raiseMax(journal)
}

// raiseMax raises nf_conntrack_max, and never lowers it. It is writable only in the initial network
// namespace.
func raiseMax(journal sysctl.Journal) error {
	text, err := os.ReadFile(maxFile)
	if err != nil {
		return fmt.Errorf("read nf_conntrack_max: %w", err)
	}
	present, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		return fmt.Errorf("read nf_conntrack_max: %w", err)
	}
	want := max(minConnections, maxPerCPU*runtime.NumCPU())
	if info, err := os.Stat(maxFile); present >= want || err != nil || info.Mode().Perm()&0o200 == 0 {
		return err
	}
	if err := journal.Set(maxSetting + "=" + strconv.Itoa(want)); err != nil {
		return fmt.Errorf("raise nf_conntrack_max from %d to %d: %w", present, want, err)
	}
	return nil
}
