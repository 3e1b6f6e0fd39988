package pressure_test

import (
	"context"
	"strings"
	"testing"

	"github.com/musterhq/muster/agent/pressure"
)

func TestWarningPrecedesPressure(t *testing.T) {
	const gi = 1 << 30
	for name, test := range map[string]struct {
		hard     []string
		signal   pressure.Signal
		capacity int64
		// The node warns below warns, and has pressure below rejects, which its message calls threshold.
		warns, rejects int64
		threshold      string
	}{
		"small disk":          {nil, pressure.ImageDisk, 25 * gi, 25 * gi * 19 / 100, 25 * gi * 15 / 100, "15%"},
		"large disk":          {nil, pressure.ImageDisk, 1000 * gi, 19 * gi, 15 * gi, "15Gi"},
		"large data disk":     {nil, pressure.NodeDisk, 1000 * gi, 14 * gi, 10 * gi, "10Gi"},
		"explicit percentage": {[]string{"nodefs.available<10%"}, pressure.NodeDisk, 1000 * gi, 125 * gi, 100 * gi, "10%"},
		"inodes":              {nil, pressure.NodeInodes, 100000, 10000, 5000, "5% of the inodes"},
	} {
		t.Run(name, func(t *testing.T) {
			var free int64
			m, err := pressure.NewMonitor(pressure.Settings{Hard: test.hard}, func(context.Context) (pressure.Observations, error) {
				return pressure.Observations{Signals: map[pressure.Signal]pressure.Observation{test.signal: {Available: free, Capacity: test.capacity}}}, nil
			})
			if err != nil {
				t.Fatal(err)
			}
			for _, step := range []struct {
				free              int64
				warning, pressure bool
			}{
				{test.warns, false, false}, {test.warns - 1, true, false}, {test.warns, true, false}, {test.capacity, false, false},
				{test.rejects, true, false}, {test.rejects - 1, true, true},
			} {
				free = step.free
				state, err := m.Measure()
				if err != nil || state.Disk != step.pressure || (m.Warning().Reason != "") != step.warning {
					t.Fatalf("%+v: %+v, warning %+v, %v", step, state, m.Warning(), err)
				}
				if state.Disk && !strings.HasPrefix(state.DiskThreshold, test.threshold) {
					t.Errorf("the threshold is %q, want %q", state.DiskThreshold, test.threshold)
				}
			}
		})
	}
}
