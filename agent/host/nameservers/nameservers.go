// Package nameservers finds the host's resolv.conf. A pod's resolv.conf is written in agent/pod/etcfiles.
package nameservers

import (
	"os"
	"strings"
)

const (
	conf     = "/etc/resolv.conf"
	resolved = "/run/systemd/resolve/resolv.conf"
)

// Path returns /etc/resolv.conf or, if that lists only systemd-resolved's stub, the file with resolved's
// upstream servers. The stub listens on the host's loopback, which pods cannot reach; kubeadm points kubelet
// to the same file. Call Path for each read, because either file may change.
func Path() string { return choose(conf, resolved) }

func choose(conf, resolved string) string {
	text, err := os.ReadFile(conf)
	if err != nil || !namesStubOnly(string(text)) {
		return conf
	}
	if _, err := os.Stat(resolved); err != nil {
		return conf
	}
	return resolved
}

func namesStubOnly(text string) bool {
	found := false
	for line := range strings.Lines(text) {
		f := strings.Fields(line)
		if len(f) < 2 || f[0] != "nameserver" {
			continue
		}
		// 127.0.0.54 is the stub that forwards queries unchanged.
		if f[1] != "127.0.0.53" && f[1] != "127.0.0.54" {
			return false
		}
		found = true
	}
	return found
}
