//go:build e2e

package sequences_test

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// writes is a set of a sequence's writes, with one bit for each.
type writes uint64

func (w writes) String() string {
	numbers := []int{}
	for n := range 64 {
		if w&(1<<n) != 0 {
			numbers = append(numbers, n)
		}
	}
	return fmt.Sprint(numbers)
}

// volume is data that must stay recoverable.
type volume struct {
	data writes
	// deleted is true from the user's deletion until a pod uses the volume again. The trash may then have the only copy.
	deleted bool
	// retained is true if the user has set the reclaim policy Retain on the PersistentVolume.
	retained bool
	// lostOn is the primary's node, from the loss of its disk until a promotion.
	lostOn string
}

// snapshot is a volume in a backup, as Muster reported it.
type snapshot struct {
	file  string
	taken time.Time
	data  writes
	// bound is false for a retained volume without a PVC.
	bound bool
}

// promise is what a command has led the user to expect in the next pod.
type promise struct {
	command string
	// data must be there. If it is empty, any write will do.
	data writes
	// exact forbids other writes.
	exact bool
}

// model is what the manual entitles the user of one sequence to. It knows nothing of how Muster works.
type model struct {
	retain    bool
	volumes   map[string]*volume // by handle
	snapshots []snapshot
	promises  []promise
}

// release records that the user has removed both a PVC and its pod.
func (m *model) release(handle string) {
	m.promises = nil
	if v := m.volumes[handle]; v != nil && !m.retain && !v.retained && v.lostOn == "" {
		v.deleted = true
	}
}

// restorable returns the backups in which the PVC has data.
func (m *model) restorable() (files []string) {
	for _, s := range m.snapshots {
		if s.bound && s.data != 0 {
			files = append(files, s.file)
		}
	}
	return files
}

// snapshotAt returns the last snapshot that was reported with a time.
func (m *model) snapshotAt(taken time.Time) (snapshot, bool) {
	for _, s := range slices.Backward(m.snapshots) {
		if s.taken.Equal(taken) {
			return s, true
		}
	}
	return snapshot{}, false
}

// checkCopies checks the first invariant.
func (m *model) checkCopies(onDisks, inTrash writes) error {
	good := onDisks
	for _, s := range m.snapshots {
		good |= s.data
	}
	for handle, v := range m.volumes {
		missing := v.data &^ good
		if v.deleted {
			missing &^= inTrash
		}
		if missing != 0 {
			return fmt.Errorf("the last good copy of the writes %v in %s was deleted", missing, handle)
		}
	}
	return nil
}

// checkPod checks the second invariant against what a pod finds in a volume.
func (m *model) checkPod(handle string, found writes) error {
	for _, p := range m.promises {
		switch {
		case found == 0:
			return fmt.Errorf("the pod has an empty volume after `%s`", p.command)
		case p.data&^found != 0, p.exact && found != p.data:
			return fmt.Errorf("the pod finds the writes %v, but `%s` named %v", found, p.command, p.data)
		}
	}
	v := cmp.Or(m.volumes[handle], &volume{})
	if v.data&^found != 0 {
		return fmt.Errorf("the pod finds the writes %v in %s, which had %v", found, handle, v.data)
	}
	v.deleted = false
	v.data, m.volumes[handle], m.promises = found, v, nil
	return nil
}
