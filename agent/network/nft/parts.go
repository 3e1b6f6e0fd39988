package nft

// Element is an element of a set.
type Element struct{ Set, Key, Value string }

// Part holds the set elements of one owner, such as a Service. It is immutable.
type Part struct{ Elements []Element }

// owned holds a reference count for each element.
type owned map[Element]int

// count returns the reference counts and the distinct elements of parts.
func count(parts []*Part) (owned, []Element) {
	n := 0
	for _, p := range parts {
		n += len(p.Elements)
	}
	o := make(owned, n)
	return o, o.add(make([]Element, 0, n), parts...)
}

// add references the elements of parts, and appends those that are new.
func (o owned) add(added []Element, parts ...*Part) []Element {
	for _, p := range parts {
		for _, e := range p.Elements {
			o[e]++
			if o[e] == 1 {
				added = append(added, e)
			}
		}
	}
	return added
}

// replace switches from the parts have to the parts want, and returns the elements to remove and to add. A
// part that is in both lists costs only a pointer comparison.
func (o owned) replace(have, want []*Part) (removed, added []Element) {
	for len(have) > 0 && len(want) > 0 && have[0] == want[0] {
		have, want = have[1:], want[1:]
	}
	for len(have) > 0 && len(want) > 0 && have[len(have)-1] == want[len(want)-1] {
		have, want = have[:len(have)-1], want[:len(want)-1]
	}
	before := make(map[*Part]bool, len(have))
	for _, p := range have {
		before[p] = true
	}
	for _, p := range want {
		if before[p] {
			delete(before, p)
			continue
		}
		added = o.add(added, p)
	}
	for p := range before {
		for _, e := range p.Elements {
			o[e]--
			if o[e] == 0 {
				delete(o, e)
				removed = append(removed, e)
			}
		}
	}
	return removed, added
}

// bySet groups elements by set.
func bySet(elements []Element) map[string][]Element {
	counts := map[string]int{}
	for _, e := range elements {
		counts[e.Set]++
	}
	out := make(map[string][]Element, len(counts))
	for set, n := range counts {
		out[set] = make([]Element, 0, n)
	}
	for _, e := range elements {
		out[e.Set] = append(out[e.Set], e)
	}
	return out
}
