package job

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
)

// indexes is a set of completion indexes, such as "1,3-5", as sorted and non-adjacent intervals.
type indexes []interval

// interval includes both ends.
type interval struct{ first, last int }

// parseIndexes parses a status field. It skips invalid entries and indexes from completions upwards, since
// the Job may have been scaled down.
func parseIndexes(text string, completions int) indexes {
	var list indexes
	for part := range strings.SplitSeq(text, ",") {
		from, to, _ := strings.Cut(part, "-")
		first, err := strconv.Atoi(from)
		if err != nil {
			continue
		}
		last, err := strconv.Atoi(cmp.Or(to, from))
		if err != nil {
			continue
		}
		last = min(last, completions-1)
		if first <= last {
			list = append(list, interval{first, last})
		}
	}
	return list.union(nil)
}

// with adds single indexes.
func (s indexes) with(more ...int) indexes {
	added := make(indexes, len(more))
	for i, index := range more {
		added[i] = interval{index, index}
	}
	return s.union(added)
}

func (s indexes) union(other indexes) indexes {
	all := slices.Concat(s, other)
	slices.SortFunc(all, func(a, b interval) int { return cmp.Compare(a.first, b.first) })
	var out indexes
	for _, next := range all {
		if n := len(out); n > 0 && next.first <= out[n-1].last+1 {
			out[n-1].last = max(out[n-1].last, next.last)
		} else {
			out = append(out, next)
		}
	}
	return out
}

// common counts what is in both sets.
func (s indexes) common(other indexes) (n int) {
	for len(s) > 0 && len(other) > 0 {
		n += max(0, min(s[0].last, other[0].last)-max(s[0].first, other[0].first)+1)
		if s[0].last < other[0].last {
			s = s[1:]
		} else {
			other = other[1:]
		}
	}
	return n
}

func (s indexes) count() (n int) {
	for _, i := range s {
		n += i.last - i.first + 1
	}
	return n
}

func (s indexes) has(index int) bool {
	_, found := slices.BinarySearchFunc(s, index, func(i interval, index int) int {
		switch {
		case i.last < index:
			return -1
		case i.first > index:
			return 1
		}
		return 0
	})
	return found
}

// free returns the first n indexes below completions that are not in the set.
func (s indexes) free(n, completions int) []int {
	var out []int
	next := 0
	for _, taken := range append(slices.Clone(s), interval{completions, completions}) {
		for ; next < taken.first && next < completions && len(out) < n; next++ {
			out = append(out, next)
		}
		next = max(next, taken.last+1)
	}
	return out
}

// String writes two neighbours as "1,2", as Kubernetes does, and more as "1-3".
func (s indexes) String() string {
	var parts []string
	for _, i := range s {
		part := strconv.Itoa(i.first)
		switch i.last - i.first {
		case 0:
		case 1:
			part += "," + strconv.Itoa(i.last)
		default:
			part += "-" + strconv.Itoa(i.last)
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, ",")
}

// indexOf is the completion index that a pod works on; -1 for none.
func indexOf(pod *corev1.Pod) int {
	n, err := strconv.Atoi(pod.Annotations[batchv1.JobCompletionIndexAnnotation])
	if err != nil || n < 0 {
		return -1
	}
	return n
}
