package persistent

import (
	"github.com/musterhq/muster/internal/model/volumebinding"
)

// csiPlugin precedes a CSI driver's name in kubelet's plugin names.
const csiPlugin = "kubernetes.io/csi:"

// Count returns how many mounts pods have requested, and how many of those are ready, by kubelet's plugin name.
func (s *Volumes) Count() (desired, actual map[string]int) {
	desired, actual = map[string]int{}, map[string]int{}
	add := func(plugin string, ready bool) {
		desired[plugin]++
		if ready {
			actual[plugin]++
		}
	}
	s.cfg.CSI.EachMount(func(driverName string, ready bool) { add(csiPlugin+driverName, ready) })
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.records {
		plugin := r.Driver
		if plugin == volumebinding.LocalDriver {
			plugin = csiPlugin + plugin
		}
		add(plugin, r.ready)
	}
	return desired, actual
}
