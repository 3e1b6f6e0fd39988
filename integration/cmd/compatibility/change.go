package main

import (
	"maps"
	"slices"
)

// change is an incompatible change.
type change struct {
	subject, problem string
	// aliases are the other names by which an upgrade step can refer to the subject.
	aliases []string
}

// String returns the change's line in the report.
func (c change) String() string { return c.subject + ": " + c.problem }

// item is a command, a flag or a declaration of a proto file.
type item struct {
	// parent is the name of the item that contains this item, or "".
	parent  string
	aliases []string
	// facts are what a program may rely on, such as "has type string".
	facts []string
}

// compare returns what the items have lost, by name. If an item is removed, its contents are not listed.
func compare(before, after map[string]item) (changes []change) {
	for _, name := range slices.Sorted(maps.Keys(before)) {
		old := before[name]
		current, exists := after[name]
		if !exists {
			_, hadParent := before[old.parent]
			_, hasParent := after[old.parent]
			if hasParent || !hadParent {
				changes = append(changes, change{name, "removed", old.aliases})
			}
			continue
		}
		for _, fact := range old.facts {
			if !slices.Contains(current.facts, fact) {
				changes = append(changes, change{name, fact + " in the release, but no longer", old.aliases})
			}
		}
	}
	return changes
}
