package segment

import (
	"cmp"
	"strings"

	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"
)

// Bucket is the unit that competes for disk space.
type Bucket struct {
	Namespace string
	Class     historyv1.Class
}

// Routine reports whether the bucket holds routine records, which must not displace the other changes.
func (b Bucket) Routine() bool { return b.Class >= historyv1.Class_CLASS_CONTROLLERS }

// Usage describes a bucket's records.
type Usage struct {
	// Size is the uncompressed size, in bytes.
	Size int64
	// Evicted and EvictedTime are the revision and the time up to which records were evicted, or 0.
	Evicted     uint64
	EvictedTime int64
}

// Summary describes the revisions in (After, Through]. Times are Unix nanoseconds. See historyv1.Summary.
type Summary struct {
	After, Through       uint64
	Since, Until, Oldest int64
	FirstChange          uint64
	Erased               uint64
	Usage                map[Bucket]Usage
}

// lowest returns the lower of two values, of which 0 means none.
func lowest[T int64 | uint64](a, b T) T { return min(cmp.Or(a, b), cmp.Or(b, a)) }

// cover extends the range.
func (s *Summary) cover(through uint64, since, until int64) {
	s.Through, s.Since, s.Until = through, lowest(s.Since, since), max(s.Until, until)
}

// count adds to a bucket's usage.
func (s *Summary) count(b Bucket, more Usage) {
	if s.Usage == nil {
		s.Usage = map[Bucket]Usage{}
	}
	u := s.Usage[b]
	s.Usage[b] = Usage{u.Size + more.Size, max(u.Evicted, more.Evicted), max(u.EvictedTime, more.EvictedTime)}
}

// extend adds the range that follows.
func (s *Summary) extend(next *Summary) {
	s.cover(next.Through, next.Since, next.Until)
	s.Oldest, s.FirstChange = lowest(s.Oldest, next.Oldest), lowest(s.FirstChange, next.FirstChange)
	for b, u := range next.Usage {
		s.count(b, u)
	}
}

// Size returns the uncompressed size of the records, in bytes.
func (s *Summary) Size() (size int64) {
	for _, u := range s.Usage {
		size += u.Size
	}
	return size
}

func (s *Summary) message() *historyv1.Summary {
	m := &historyv1.Summary{
		After: s.After, Through: s.Through, SinceUnixNano: s.Since, UntilUnixNano: s.Until,
		OldestUnixNano: s.Oldest, FirstChange: s.FirstChange, Erased: s.Erased,
	}
	for b, u := range s.Usage {
		m.Usage = append(m.Usage, &historyv1.Usage{
			Namespace: b.Namespace, Class: b.Class, Size: u.Size, EvictedRevision: u.Evicted, EvictedUnixNano: u.EvictedTime,
		})
	}
	return m
}

func summaryOf(m *historyv1.Summary) *Summary {
	s := &Summary{
		After: m.GetAfter(), Through: m.GetThrough(), Since: m.GetSinceUnixNano(), Until: m.GetUntilUnixNano(),
		Oldest: m.GetOldestUnixNano(), FirstChange: m.GetFirstChange(), Erased: m.GetErased(),
	}
	for _, u := range m.GetUsage() {
		s.count(Bucket{u.GetNamespace(), u.GetClass()}.owned(), Usage{u.GetSize(), u.GetEvictedRevision(), u.GetEvictedUnixNano()})
	}
	return s
}

// owned returns a bucket that does not keep a decoded block in memory.
func (b Bucket) owned() Bucket { return Bucket{strings.Clone(b.Namespace), b.Class} }
