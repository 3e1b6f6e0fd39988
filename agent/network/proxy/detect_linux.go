package proxy

import (
	"errors"
	"fmt"
	"net"
	"os/exec"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// The proxy modes.
const (
	ModeAuto     = "auto"
	ModeIPVS     = "ipvs"
	ModeNFTables = "nftables"
)

// Detect resolves a mode. "auto" (or "") selects ipvs if the kernel supports it, and nftables otherwise.
// "ipvs" is an error if the kernel does not support it.
func Detect(mode string) (string, error) {
	switch mode {
	case ModeNFTables:
		return ModeNFTables, nil
	case ModeIPVS:
		if err := ipvsAvailable(); err != nil {
			return "", fmt.Errorf("proxy mode ipvs: %w; use nftables, or load the modules ip_vs, ip_vs_rr and dummy", err)
		}
		return ModeIPVS, nil
	case ModeAuto, "":
		if ipvsAvailable() == nil {
			return ModeIPVS, nil
		}
		return ModeNFTables, nil
	default:
		return "", fmt.Errorf("proxy mode %q: must be auto, ipvs or nftables", mode)
	}
}

// ipvsAvailable checks for what IPVS mode needs. It runs modprobe if needed, because the kernel reports IPVS
// only once the module is loaded.
func ipvsAvailable() error {
	loaded := hasIPVS() || (exec.Command("modprobe", "ip_vs").Run() == nil && exec.Command("modprobe", "ip_vs_rr").Run() == nil && hasIPVS())
	switch {
	case !loaded:
		return errors.New("the kernel does not support IPVS")
	case !hasDummy():
		return errors.New("the kernel does not support dummy interfaces")
	}
	return nil
}

// hasDummy reports whether the kernel has the dummy driver, or can load it. It creates no interface, because the
// driver rejects a multicast MAC address.
func hasDummy() bool {
	attrs := netlink.NewLinkAttrs()
	attrs.Name, attrs.HardwareAddr = "muster-test", net.HardwareAddr{1, 0, 0, 0, 0, 0}
	return !errors.Is(netlink.LinkAdd(&netlink.Dummy{LinkAttrs: attrs}), unix.EOPNOTSUPP)
}

func hasIPVS() bool {
	_, err := netlink.GenlFamilyGet("IPVS")
	return err == nil
}
