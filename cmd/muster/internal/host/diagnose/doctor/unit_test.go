package doctor_test

import (
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/host/diagnose/doctor"
	"github.com/musterhq/muster/cmd/muster/internal/host/diagnose/health"
)

func TestUnit(t *testing.T) {
	const file = "/etc/systemd/system/muster-agent.service"
	const restart = "systemctl daemon-reload && systemctl restart muster-agent"
	for name, c := range map[string]struct {
		unit   doctor.Unit
		status health.Status
		remedy string
	}{
		"stopped":         {doctor.Unit{}, doctor.OK, ""},
		"current":         {doctor.Unit{Name: "muster-agent", File: file}, doctor.OK, ""},
		"not restarted":   {doctor.Unit{Name: "muster-agent", File: file, Restricted: true}, doctor.Warning, "\n  " + restart},
		"outdated":        {doctor.Unit{Name: "muster-agent", File: file, Restricted: true, FileOutdated: true}, doctor.Warning, file + " && " + restart},
		"mount namespace": {doctor.Unit{Name: "muster-agent", PrivateMounts: true}, doctor.Failed, restart},
		"masked":          {doctor.Unit{Name: "muster-agent", Settings: map[string]string{"LoadState": "masked"}}, doctor.Warning, "systemctl unmask muster-agent"},
	} {
		got := doctor.Examine(t.Context(), doctor.Machine{Unit: reads(c.unit)})
		if len(got) != 1 || got[0].Status != c.status || !strings.HasSuffix(got[0].Remedy, c.remedy) {
			t.Errorf("%s: got %+v, want %s and a remedy that ends with %q", name, got, c.status, c.remedy)
		}
	}
}

// TestUnitSettings covers what a drop-in can set. A restart alone does not help against it.
func TestUnitSettings(t *testing.T) {
	for setting, harmful := range map[string]bool{
		"CapabilityBoundingSet=cap_chown cap_mknod": false,
		"CapabilityBoundingSet=cap_chown":           true,
		"RestrictAddressFamilies=~":                 false,
		"RestrictAddressFamilies=[unprintable]":     false,
		"RestrictAddressFamilies=AF_INET AF_UNIX":   true,
		"RestrictNamespaces=no":                     false,
		"RestrictNamespaces=ipc net user uts":       false,
		"RestrictNamespaces=ipc net uts":            true,
		"SystemCallFilter=~reboot swapon":           false,
		"SystemCallFilter=~ptrace reboot":           true,
	} {
		key, value, _ := strings.Cut(setting, "=")
		unit := doctor.Unit{Name: "muster", Settings: map[string]string{key: value}, Restricted: harmful && key == "CapabilityBoundingSet"}
		got := doctor.Examine(t.Context(), doctor.Machine{Unit: reads(unit)})[0]
		if (got.Status != doctor.OK) != harmful || strings.Contains(got.Detail, key) != harmful {
			t.Errorf("%s: got %+v, want a warning that names the setting: %t", setting, got, harmful)
		}
	}
}
