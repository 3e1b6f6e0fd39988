package state

import "hash/maphash"

// slots finds outcomes by IDs of the usual length. It is a hash table with linear probing that points into
// the ring. A Go map would store each ID again and dominate the memory per outcome. The table keeps the
// hashes, so the ring, which is rarely in the CPU cache, is read only on a likely match.
type slots struct {
	seed  maphash.Seed
	table []bucket // a power of two, at most half full
	count int
}

// bucket is one element of the table.
type bucket struct {
	hash uint32 // low half of the ID's hash
	slot uint32 // ring slot plus one; 0 if empty
}

// minSlots is the initial size of the table.
const minSlots = 64

func newSlots() slots { return slots{seed: maphash.MakeSeed(), table: make([]bucket, minSlots)} }

func (s *slots) hash(id *[generatedIDLength]byte) uint32 { return uint32(maphash.Bytes(s.seed, id[:])) }

// home is where the search for a hash begins.
func (s *slots) home(hash uint32) int { return int(hash) & (len(s.table) - 1) }

func (s *slots) next(at int) int { return (at + 1) & (len(s.table) - 1) }

// find returns the slot of an id.
func (s *slots) find(ring []outcome, id *[generatedIDLength]byte) (slot uint32, ok bool) {
	hash := s.hash(id)
	for at := s.home(hash); s.table[at].slot != 0; at = s.next(at) {
		if p := s.table[at]; p.hash == hash && ring[p.slot-1].id == *id {
			return p.slot - 1, true
		}
	}
	return 0, false
}

// add inserts a slot whose ID is not in the table yet.
func (s *slots) add(ring []outcome, slot uint32) {
	s.count++
	if 2*s.count > len(s.table) {
		old := s.table
		s.table = make([]bucket, 2*len(old))
		for _, p := range old {
			if p.slot != 0 {
				s.put(p)
			}
		}
	}
	s.put(bucket{hash: s.hash(&ring[slot].id), slot: slot + 1})
}

func (s *slots) put(p bucket) {
	at := s.home(p.hash)
	for s.table[at].slot != 0 {
		at = s.next(at)
	}
	s.table[at] = p
}

// remove deletes a slot, and shifts back the entries that probed past it.
func (s *slots) remove(ring []outcome, slot uint32) {
	hole := s.home(s.hash(&ring[slot].id))
	for ; s.table[hole].slot != slot+1; hole = s.next(hole) {
		if s.table[hole].slot == 0 {
			return
		}
	}
	s.count--
	for at := s.next(hole); s.table[at].slot != 0; at = s.next(at) {
		if s.distance(s.home(s.table[at].hash), at) >= s.distance(hole, at) {
			s.table[hole], hole = s.table[at], at
		}
	}
	s.table[hole] = bucket{}
}

// distance returns the number of probes from one bucket to another.
func (s *slots) distance(from, to int) int { return (to - from) & (len(s.table) - 1) }
