//go:build root && vm

package ipvs_test

import (
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	kernel "github.com/moby/ipvs"

	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/agent/network/proxy"
)

// TestKernelSettings wants what kube-proxy leaves a kernel with where port reuse
// works by default: idle TCP connections are kept for 15 minutes.
func TestKernelSettings(t *testing.T) {
	nettest.New(t, "node").Do(t, func() error {
		applier, err := newApplier()
		if err != nil {
			return err
		}
		rules := proxy.Rules{ClusterCIDR: netip.MustParsePrefix("10.244.0.0/16"), ServiceCIDR: netip.MustParsePrefix("10.96.0.0/12")}
		if err := applier.Sync(t.Context(), rules); err != nil {
			return err
		}
		for name, want := range map[string]string{"conntrack": "1", "conn_reuse_mode": "1", "expire_nodest_conn": "1", "expire_quiescent_template": "1"} {
			if got, err := os.ReadFile("/proc/sys/net/ipv4/vs/" + name); err != nil || strings.TrimSpace(string(got)) != want {
				t.Errorf("%s is %q, %v; want %s", name, got, err, want)
			}
		}
		handle, err := kernel.New("")
		if err != nil {
			return err
		}
		defer handle.Close()
		if config, err := handle.GetConfig(); err != nil || config.TimeoutTCP != 15*time.Minute {
			t.Errorf("IPVS is configured as %+v, %v; want 15 minutes for TCP", config, err)
		}
		return nil
	})
}
