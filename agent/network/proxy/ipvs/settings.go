package ipvs

import (
	"fmt"

	"golang.org/x/sys/unix"
	"k8s.io/apimachinery/pkg/util/version"

	"github.com/musterhq/muster/agent/network/sysctl"
)

// configureKernel sets the same sysctls as kube-proxy with --ipvs-strict-arp. Like kube-proxy, it leaves the
// IPVS timeouts alone: by default, an idle TCP connection expires after 15 minutes.
func configureKernel(journal sysctl.Journal) error {
	var name unix.Utsname
	if err := unix.Uname(&name); err != nil {
		return fmt.Errorf("read the kernel's version: %w", err)
	}
	settings, err := settingsFor(unix.ByteSliceToString(name.Release[:]))
	if err != nil {
		return err
	}
	return journal.Set(settings...)
}

// The Linux versions that added conn_reuse_mode, and that fixed its default's one-second delay for clients
// that reuse a port.
var (
	reuseModeAdded = version.MustParseGeneric("4.1")
	reuseModeFixed = version.MustParseGeneric("5.9")
)

// settingsFor returns the sysctls for a kernel release.
func settingsFor(release string) ([]string, error) {
	kernel, err := version.ParseGeneric(release)
	if err != nil {
		return nil, fmt.Errorf("read the kernel's version: %w", err)
	}
	settings := []string{
		"net/ipv4/vs/conntrack=1", // for masquerade
		// Move clients off removed endpoints, even with session affinity.
		"net/ipv4/vs/expire_nodest_conn=1",
		"net/ipv4/vs/expire_quiescent_template=1",
		// Do not respond to ARP for Service addresses.
		"net/ipv4/conf/all/arp_ignore=1",
		"net/ipv4/conf/all/arp_announce=2",
	}
	if kernel.AtLeast(reuseModeAdded) && kernel.LessThan(reuseModeFixed) {
		settings = append(settings, "net/ipv4/vs/conn_reuse_mode=0")
	}
	return settings, nil
}
