package pressure_test

import (
	"testing"

	"github.com/musterhq/muster/agent/pressure"
)

func TestDiskThresholdIsTheHighestOfBothFilesystems(t *testing.T) {
	soft := pressure.Settings{Soft: []string{"nodefs.available<30%"}, SoftGracePeriod: map[string]string{"nodefs.available": "1m"}}
	for want, s := range map[int64]pressure.Settings{
		150: {},
		50:  {Hard: []string{"nodefs.available<5%", "imagefs.available<20"}},
		300: soft,
		0:   {Hard: []string{"nodefs.available<0%", "imagefs.available<0%"}},
	} {
		if got := s.DiskThreshold().Floor(1000); got != want {
			t.Errorf("%+v: %d of 1000 bytes, want %d", s, got, want)
		}
	}
}

func TestCheckUsesTheConfiguredThresholds(t *testing.T) {
	for threshold, want := range map[string]string{"nodefs.available<1Ei": "1Ei", "nodefs.available<0%": ""} {
		got, err := pressure.Settings{Hard: []string{threshold, "nodefs.inodesFree<0%"}}.Check(t.TempDir())
		if err != nil || got.Disk != (want != "") || got.DiskThreshold != want {
			t.Errorf("%s: %+v, %v, want the threshold %q", threshold, got, err, want)
		}
	}
}

func TestDiskReserve(t *testing.T) {
	s, node := pressure.Settings{Hard: []string{"nodefs.available<2Gi", "imagefs.available<1Gi"}}, t.TempDir()
	for _, test := range []struct {
		name, node, dir string
		want            int64
	}{
		{"the node's disk", node, t.TempDir(), 2 << 30},
		{"another file system", node, "/proc", 0},
		{"no node", node + "/missing", t.TempDir(), 0},
	} {
		if got := s.DiskReserve(test.node, test.dir); got != test.want {
			t.Errorf("%s: %d, want %d", test.name, got, test.want)
		}
	}
}
