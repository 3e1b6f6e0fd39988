// Package doctor runs the preflight and diagnostic checks of `muster doctor` on a machine, and suggests a
// remedy for each failure. It leaves nothing changed.
package doctor

import (
	"context"
	"errors"
	"io/fs"
	"strings"
	"time"

	"github.com/musterhq/muster/agent/network/connectivity"
	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/agent/node"
	"github.com/musterhq/muster/cmd/muster/internal/host/diagnose/health"
	"github.com/musterhq/muster/cmd/muster/internal/host/firewall"
	"github.com/musterhq/muster/cmd/muster/internal/identity/certificates"
)

// The results of a check are those of package health.
const (
	OK      = health.OK
	Warning = health.Warning
	Failed  = health.Failed
)

// Finding is the result of a check.
type Finding struct {
	Check  string        `json:"check"`
	Status health.Status `json:"status"`
	Detail string        `json:"detail"`
	// Remedy says what to do. It may have several lines, as Detail may.
	Remedy string `json:"remedy,omitempty"`
}

// Reading inspects one aspect of a machine. A *Fault error fails the check; any other error leaves it unchecked.
type Reading[T any] func(context.Context) (T, error)

// Machine provides the inputs of the checks. A nil Reading skips its check.
type Machine struct {
	Kernel          Reading[Kernel]
	Cgroups         Reading[Cgroups]
	Containerd      Reading[string] // its version
	Unit            Reading[Unit]
	Sockets         Reading[[]Socket]
	Firewalls       Reading[firewall.Plan]
	Forwarding      Reading[firewall.Plan]
	Path            Reading[podnetwork.Path]
	Addresses       Reading[Addresses]
	Pressure        Reading[node.Pressure]
	Sync            Reading[time.Duration] // of a small write to the data directory's disk
	Clock           Reading[bool]          // whether it is synchronized
	Members         Reading[Members]
	WireGuard       Reading[WireGuard]
	Failures        Reading[[]string] // of the server and the node
	Traffic         Reading[[]connectivity.Fault]
	Peers           Reading[[]PeerProbe]
	DNS             Reading[string] // the address that responded
	Backups         Reading[*health.Backups]
	Volumes         Reading[health.Check]
	PendingVersion  Reading[string] // the binary of an installed version that is not in use
	StoppedUpgrader Reading[string] // the state of its service

	Certificates Reading[certificates.Certificate] // the most urgent one
}

// Fault is a problem that a Reading detected itself. Its text is shown to users.
type Fault struct{ Detail, Remedy string }

func (f *Fault) Error() string { return f.Detail }

// Examine runs all checks.
func Examine(ctx context.Context, m Machine) []Finding {
	var out []Finding
	for _, c := range []struct {
		name  string
		check check
	}{
		{"kernel", on(m.Kernel, evaluateKernel)},
		{"cgroups", on(m.Cgroups, evaluateCgroups)},
		{"containerd", on(m.Containerd, evaluateContainerd)},
		{"systemd unit", on(m.Unit, evaluateUnit)},
		{"ports", on(m.Sockets, evaluatePorts)},
		{"firewall", on(m.Firewalls, evaluateFirewall)},
		{"forwarding", on(m.Forwarding, evaluateForwarding)},
		{"mtu", on(m.Path, evaluatePath)},
		{"addresses", on(m.Addresses, evaluateAddresses)},
		{"resources", on(m.Pressure, evaluatePressure)},
		{"disk speed", on(m.Sync, evaluateSync)},
		{"clock", on(m.Clock, evaluateClock)},
		{"certificates", on(m.Certificates, evaluateCertificates)},
		{"members", on(m.Members, evaluateMembers)},
		{"wireguard", on(m.WireGuard, evaluateWireGuard)},
		{"service", on(m.Failures, evaluateFailures)},
		{"pod traffic", on(m.Traffic, evaluateTraffic)},
		{"pod network", on(m.Peers, evaluatePeers)},
		{"dns", on(m.DNS, evaluateDNS)},
		{"backups", on(m.Backups, evaluateBackups)},
		{"volumes", on(m.Volumes, evaluateVolumes)},
		{"version", on(m.PendingVersion, evaluatePendingVersion)},
		{"upgrader", on(m.StoppedUpgrader, evaluateStoppedUpgrader)},
	} {
		if f, ok := c.check(ctx); ok {
			f.Check = c.name
			out = append(out, f)
		}
	}
	return out
}

// check runs one check. It returns false if the check does not apply.
type check func(context.Context) (Finding, bool)

func on[T any](read Reading[T], evaluate func(T) Finding) check {
	return func(ctx context.Context) (Finding, bool) {
		if read == nil {
			return Finding{}, false
		}
		value, err := read(ctx)
		if err != nil {
			return readFailure(err), true
		}
		f := evaluate(value)
		return f, f.Status != ""
	}
}

func readFailure(err error) Finding {
	if fault := (*Fault)(nil); errors.As(err, &fault) {
		return Finding{Status: Failed, Detail: fault.Detail, Remedy: fault.Remedy}
	}
	f := Finding{Status: Warning, Detail: "Not checked: " + err.Error()}
	if errors.Is(err, fs.ErrPermission) {
		f.Detail, f.Remedy = "Not checked: requires root.", "Run `sudo muster doctor`."
	}
	return f
}

func passed(detail string) Finding { return Finding{Status: OK, Detail: detail} }

func lines(text ...string) string { return strings.Join(text, "\n") }
