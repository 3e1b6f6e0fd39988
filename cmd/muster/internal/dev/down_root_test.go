//go:build root

package dev

import (
	"os"
	"testing"

	"github.com/vishvananda/netlink"

	"github.com/musterhq/muster/agent/network/nettest"
)

func TestDownKeepsForwardingForDocker(t *testing.T) {
	for want, hasDocker := range map[string]bool{"0\n": false, "1\n": true} {
		host := nettest.New(t, "host")
		host.Do(t, func() error { return os.WriteFile(forwardingFile, []byte("1"), 0) })
		if hasDocker {
			host.Do(t, func() error { return netlink.LinkAdd(&netlink.Bridge{Name: "docker0"}) })
		}
		host.Do(t, (&Cluster{ForwardingWasOff: true}).restoreForwarding)
		host.Do(t, func() error {
			got, err := os.ReadFile(forwardingFile)
			if string(got) != want {
				t.Errorf("with Docker %t, ip_forward is %q", hasDocker, got)
			}
			return err
		})
	}
}
