package diskpolicy_test

import (
	"testing"

	"github.com/musterhq/muster/internal/model/diskpolicy"
)

const (
	mi       int64 = 1 << 20
	gi       int64 = 1 << 30
	capacity       = 100 * gi
)

func fixed(bytes int64) diskpolicy.Threshold {
	return func(int64) int64 { return bytes }
}

func TestFloors(t *testing.T) {
	for name, test := range map[string]struct{ got, want int64 }{
		"default threshold":              {diskpolicy.Threshold(nil).Floor(capacity), 15 * gi},
		"large disk":                     {diskpolicy.Threshold(nil).Floor(10 * capacity), 15 * gi},
		"request buffer on a large disk": {diskpolicy.RequestBufferFloor(10 * capacity), 11 * gi},
		"trash on a large disk":          {diskpolicy.TrashFloor(10*capacity, 15*gi), 17 * gi},
		"configured threshold":           {fixed(2 * gi).Floor(capacity), 2 * gi},
		"request buffer":                 {diskpolicy.RequestBufferFloor(capacity), 11 * gi},
		"volume copy":                    {diskpolicy.VolumeCopyFloor(capacity), gi},
		"volume copy on a small disk":    {diskpolicy.VolumeCopyFloor(2000 * mi), 100 * mi},
	} {
		if test.got != test.want {
			t.Errorf("%s: %d bytes, want %d", name, test.got, test.want)
		}
	}
}

func TestChangeHistoryGivesWayBeforePodsAndRaft(t *testing.T) {
	const size = 200 * mi
	for name, test := range map[string]struct {
		threshold            diskpolicy.Threshold
		free, capacity, want int64
	}{
		"keeps its size 1% above the default threshold": {nil, 16 * gi, capacity, size},
		"shrinks by the missing space":                  {nil, 16*gi - 50*mi, capacity, 150 * mi},
		"keeps 16 MiB under disk pressure":              {nil, 5 * gi, capacity, 16 * mi},
		"follows a lower threshold":                     {fixed(4 * gi), 5 * gi, capacity, size},
		"follows a higher threshold":                    {fixed(30 * gi), 30 * gi, capacity, 16 * mi},
		"leaves 512 MiB without a threshold":            {fixed(0), 412 * mi, gi, 100 * mi},
		"keeps 1 MiB when Raft rejects writes":          {nil, diskpolicy.RaftFloor, capacity, mi},
	} {
		if got := test.threshold.ChangeHistoryLimit(size, test.free, test.capacity); got != test.want {
			t.Errorf("%s: limit %d MiB, want %d", name, got/mi, test.want/mi)
		}
	}
}

func TestUnusedImagesGiveWayBeforeTheWarning(t *testing.T) {
	for _, capacity := range []int64{4 * gi, capacity, 4000 * gi} {
		for _, threshold := range []int64{gi, diskpolicy.Threshold(nil).Floor(capacity), capacity / 4} {
			start, stop := diskpolicy.ImageGC(capacity, threshold)
			if warning := diskpolicy.WarningFloor(capacity, threshold); stop < start || start <= warning || warning <= threshold {
				t.Errorf("%d GiB: collection from %d to %d, warning at %d, eviction at %d", capacity/gi, start, stop, warning, threshold)
			}
		}
	}
	if start, stop := diskpolicy.ImageGC(4000*gi, 15*gi); start != 20*gi || stop != 20*gi {
		t.Errorf("a large disk is collected from %d to %d bytes, want 20 GiB", start, stop)
	}
}

func TestRaftLogGivesWayLast(t *testing.T) {
	if floor := min(diskpolicy.MetricsFloor, diskpolicy.BackupFloor); floor <= diskpolicy.RaftFloor {
		t.Errorf("optional data is written until %d bytes are free, which makes the cluster reject writes", floor)
	}
}
