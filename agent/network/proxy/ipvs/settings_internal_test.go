package ipvs

import (
	"slices"
	"testing"
)

// TestPortReuse wants kube-proxy's values: 0 where the kernel's default delays
// clients, and the default elsewhere.
func TestPortReuse(t *testing.T) {
	const zero = "net/ipv4/vs/conn_reuse_mode=0"
	for release, want := range map[string]bool{
		"3.10.0-1160.el7.x86_64": false, "4.1.0": true, "4.19.0-27-amd64": true, "5.4.0-216-generic": true,
		"5.9.0": false, "5.10.0-32-amd64": false, "6.1.0-42-cloud-amd64": false, "6.18.3+": false,
	} {
		got, err := settingsFor(release)
		if err != nil || slices.Contains(got, zero) != want {
			t.Errorf("%s: %v, %v; want %s among them: %v", release, got, err, zero, want)
		}
	}
	if _, err := settingsFor("Linux"); err == nil {
		t.Error("a kernel without a version was accepted")
	}
}
