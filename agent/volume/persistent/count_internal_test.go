package persistent

import (
	"maps"
	"testing"

	"github.com/musterhq/muster/agent/volume/csi"
	"github.com/musterhq/muster/internal/model/volumebinding"
)

func TestCount(t *testing.T) {
	s := &Volumes{cfg: Config{CSI: &csi.Manager{}}, records: map[mountKey]*record{
		{"a", "share"}: {source: source{Driver: nfsDriver}, ready: true},
		{"b", "share"}: {source: source{Driver: nfsDriver}},
		{"b", "data"}:  {source: source{Driver: volumebinding.LocalDriver}},
	}}
	desired, actual := s.Count()
	if !maps.Equal(desired, map[string]int{nfsDriver: 2, csiPlugin + volumebinding.LocalDriver: 1}) {
		t.Errorf("desired: %v", desired)
	}
	if !maps.Equal(actual, map[string]int{nfsDriver: 1}) {
		t.Errorf("actual: %v", actual)
	}
}
