package replica

import (
	"maps"
	"sync"
)

// Record is what a node durably knows about one volume.
type Record struct {
	// Name and UID identify the PersistentVolume.
	Name string `json:"name"`
	UID  string `json:"uid"`
	// Live describes the directory that pods mount. It is zero if this node has not been the primary.
	Live LiveRecord `json:"live,omitzero"`
	// Copy is zero unless the copy is complete.
	Copy CopyRecord `json:"copy,omitzero"`
	// Asked is the latest term in which this node, as the primary, may have requested a lease. Fenced is true
	// until that term is known to be over.
	Asked  int64 `json:"asked,omitempty"`
	Fenced bool  `json:"fenced,omitempty"`
	// Granted is the latest term in which this node granted a lease, and Grantee the primary that received it.
	// No lease is granted in terms up to Revoked.
	Granted int64  `json:"granted,omitempty"`
	Grantee string `json:"grantee,omitempty"`
	Revoked int64  `json:"revoked,omitempty"`
}

// LiveRecord describes the data of a current or former primary.
type LiveRecord struct {
	// Lineage identifies the data's history. A copy is overwritten only by data that descends from it.
	Lineage string `json:"lineage"`
	// Epoch is the epoch in which this node was the primary.
	Epoch int64 `json:"epoch"`
	// Installing is true if the data may still be in the copy's directory.
	Installing bool `json:"installing,omitempty"`
	// Directory is the Directory.ID, Filled is true once the directory was seen with content, and Emptied once it was
	// seen without content afterwards. An agent that does not know these fields drops them, and they are learned again.
	Directory string `json:"directory,omitempty"`
	Filled    bool   `json:"filled,omitempty"`
	Emptied   bool   `json:"emptied,omitempty"`
}

// CopyRecord describes a complete copy.
type CopyRecord struct {
	Lineage string `json:"lineage"`
	// Epoch is that of the primary that sent the generation, and Sequence counts the generations.
	Epoch    int64 `json:"epoch"`
	Sequence int64 `json:"sequence"`
	// Generation is a random identifier, which the volumes of a group share.
	Generation string `json:"generation,omitempty"`
	// Journaled is true if the generation is committed, but its journal may not have been applied.
	Journaled bool `json:"journaled,omitempty"`
	// Since is when the copy was first complete, and Time when the generation was current, in Unix nanoseconds.
	Since int64 `json:"since"`
	Time  int64 `json:"time"`
	// Retain is true if the data must outlive the PersistentVolume.
	Retain bool `json:"retain,omitempty"`
	// Optional is true if the copy is for an optional standby, as of the last attempt to update it.
	Optional bool `json:"optional,omitempty"`
	// Filled is true if the generation has been applied, and is not empty.
	Filled bool `json:"filled,omitempty"`
	// Directory is the ID of the directory that has the generation.
	Directory string `json:"directory,omitempty"`
}

func (r Record) hasLive() bool  { return r.Live.Lineage != "" }
func (r Record) complete() bool { return r.Copy.Lineage != "" }

// records is the Store's content. All volumes share one file, so that a group commits atomically.
type records struct {
	store Store
	// loadErr is why the records could not be loaded. Nothing is written then.
	loadErr error

	// writeMutex is a lock, as leases.mutex is.
	writeMutex chan struct{}
	// saveFailed is true if the last Save failed, and may or may not have taken effect.
	saveFailed bool

	mu      sync.Mutex
	current map[string]Record
}

// all returns the records, which must not be modified.
func (s *records) all() map[string]Record {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.current
}

func (s *records) get(handle string) Record { return s.all()[handle] }

// find returns the record of a PersistentVolume and its handle, or zero values.
func (s *records) find(uid string) (string, Record) {
	for handle, r := range s.all() {
		if r.UID == uid {
			return handle, r
		}
	}
	return "", Record{}
}

// update durably applies a change, unless it fails. Updates are serialized.
func (s *records) update(change func(all map[string]Record) error) error {
	if s.loadErr != nil {
		return s.loadErr
	}
	s.writeMutex <- struct{}{}
	defer func() { <-s.writeMutex }()
	next := map[string]Record{}
	maps.Copy(next, s.all())
	if err := change(next); err != nil {
		return err
	}
	if !s.saveFailed && maps.Equal(next, s.all()) {
		return nil
	}
	err := s.store.Save(next)
	s.saveFailed = err != nil
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.current = next
	return nil
}

// edit updates one volume's record, and creates it if necessary.
func (s *records) edit(v localVolume, change func(*Record)) error {
	return s.update(func(all map[string]Record) error {
		r := all[v.Handle]
		r.Name = v.pv.Name
		r.UID = v.uid()
		change(&r)
		all[v.Handle] = r
		return nil
	})
}
