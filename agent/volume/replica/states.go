package replica

import (
	"errors"
	"sync"
	"syscall"
	"time"
)

// volumeState is what a node remembers about a volume until it restarts.
type volumeState struct {
	// granted is when the last lease was granted, and current when the primary last confirmed the copy.
	granted, current time.Time
	// published is the time of the copy that the PVC was last given.
	published time.Time
	// transferError and leaseError are for Status.
	transferError error
	leaseError    string
	// noCopyReason is the reason with which the PVC says that this node has no copy.
	noCopyReason string
	// yields is true while the PVC says that this node needs the space of its copy.
	yields bool
	// conditionChecked is true once the PVC is known not to describe a copy on another disk.
	conditionChecked bool
	// unreadable is true if the last update of the standby failed with an I/O error of this node.
	unreadable bool
	// dataMissing is true once this node, as the primary, has not found the data.
	dataMissing bool
}

// volumeStates holds the volumeState of each volume.
type volumeStates struct {
	mu    sync.Mutex
	byUID map[string]volumeState // by the UID of the PersistentVolume
}

func (s *volumeStates) get(uid string) volumeState {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.byUID[uid]
}

func (s *volumeStates) update(uid string, change func(*volumeState)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	state := s.byUID[uid]
	change(&state)
	s.byUID[uid] = state
}

func (s *volumeStates) forget(uid string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.byUID, uid)
}

// setTransferError remembers the outcome of a transfer for Status.
func (s *volumeStates) setTransferError(group []localVolume, err error) {
	for _, v := range group {
		s.update(v.uid(), func(state *volumeState) { state.transferError = err })
	}
}

// setUnreadable remembers whether an I/O error of this node keeps a standby from being updated. Errors of the
// receiver arrive as text.
func (s *volumeStates) setUnreadable(j job, err error) {
	for _, v := range j.group {
		if v.Standby == j.target {
			s.update(v.uid(), func(state *volumeState) { state.unreadable = errors.Is(err, syscall.EIO) })
		}
	}
}
