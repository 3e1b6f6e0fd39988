package doctor_test

import (
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/doctor"
)

func TestUnit(t *testing.T) {
	const file = "/etc/systemd/system/muster-agent.service"
	const restart = "systemctl daemon-reload && systemctl restart muster-agent"
	for name, c := range map[string]struct {
		unit   doctor.Unit
		status doctor.Status
		remedy string
	}{
		"stopped":       {doctor.Unit{}, doctor.OK, ""},
		"current":       {doctor.Unit{Name: "muster-agent", File: file}, doctor.OK, ""},
		"not restarted": {doctor.Unit{Name: "muster-agent", File: file, Restricted: true}, doctor.Warning, "\n  " + restart},
		"outdated":      {doctor.Unit{Name: "muster-agent", File: file, Restricted: true, FileOutdated: true}, doctor.Warning, file + " && " + restart},
	} {
		got := doctor.Examine(t.Context(), doctor.Machine{Unit: reads(c.unit)})
		if len(got) != 1 || got[0].Status != c.status || !strings.HasSuffix(got[0].Remedy, c.remedy) {
			t.Errorf("%s: got %+v, want %s and a remedy that ends with %q", name, got, c.status, c.remedy)
		}
	}
}
