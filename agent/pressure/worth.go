package pressure

import "slices"

// A pod frees nothing that matters if it uses less than a hundredth of the threshold, or less than these amounts.
const minBytes, minInodes = 1 << 20, 100

// shortage is a disk threshold that is met, in bytes or inodes.
type shortage struct {
	// missing is how much must be freed to end the pressure.
	missing, available int64
	negligible         int64
}

func shortageOf(t Threshold, o Observation) shortage {
	threshold, least := t.Below.Of(o.Capacity), int64(minBytes)
	if t.Signal.inodes() {
		least = minInodes
	}
	return shortage{missing: threshold + t.MinReclaim.Of(o.Capacity) - o.Available, available: o.Available, negligible: max(least, threshold/100)}
}

// worthEvicting returns the pods whose eviction helps. Those are the pods that each free a tenth of what is missing,
// or else the smaller ones if together they free half. Kubelet would evict every pod when another program fills
// the disk.
func (s shortage) worthEvicting(all []Candidate) []Candidate {
	using := func(least int64) []Candidate {
		return slices.DeleteFunc(slices.Clone(all), func(c Candidate) bool { return c.Used < least })
	}
	if large := using(max(s.negligible, s.missing/10)); len(large) > 0 {
		return large
	}
	if small := using(s.negligible); totalUsed(small) >= s.missing/2 {
		return small
	}
	return nil
}

// filledBy reports whether the pods are what fills the disk: they use half of what is missing, and more than is left.
func (s shortage) filledBy(pods []Candidate) bool {
	return totalUsed(pods) >= max(s.missing/2, s.available)
}

func totalUsed(pods []Candidate) (total int64) {
	for _, c := range pods {
		total += c.Used
	}
	return total
}
