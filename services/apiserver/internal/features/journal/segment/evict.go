package segment

import (
	"maps"
	"math"
	"slices"
)

// excess returns how many bytes each bucket must lose for all to fit into limit. Routine buckets and the
// others are each guaranteed half of the limit, and may use what the other half leaves.
func excess(sizes map[Bucket]int64, limit int64) map[Bucket]int64 {
	halves, totals := map[bool]map[Bucket]int64{true: {}, false: {}}, map[bool]int64{}
	for b, size := range sizes {
		halves[b.Routine()][b] = size
		totals[b.Routine()] += size
	}
	out := map[Bucket]int64{}
	for routine, half := range halves {
		share := fairShare(slices.Sorted(maps.Values(half)), max(limit/2, limit-totals[!routine]))
		for b, size := range half {
			if size > share {
				out[b] = size - share
			}
		}
	}
	return out
}

// fairShare returns a size to which the largest of the ascending sizes must be cut for all to fit into limit.
func fairShare(sizes []int64, limit int64) int64 {
	for i, size := range sizes {
		if share := limit / int64(len(sizes)-i); size > share {
			return share
		}
		limit -= size
	}
	return math.MaxInt64
}

// excess returns what to evict next. Once the log exceeds its limit, it shrinks to nine tenths of it, so that
// files are not rewritten for every block.
func (l *Log) excess(limit int64) map[Bucket]int64 {
	size, target := l.Size(), limit/10*9
	l.shrinking = size > limit || (l.shrinking && size > target)
	if !l.shrinking {
		return nil
	}
	sizes, total := map[Bucket]int64{}, int64(0)
	for _, f := range l.files {
		for b, u := range f.Usage {
			sizes[b] += u.Size
			total += u.Size
		}
	}
	// Buckets are measured before compression. Aim lower than the target, which is otherwise only approached.
	return excess(sizes, int64(float64(total)*float64(limit/8*7)/float64(size)))
}
