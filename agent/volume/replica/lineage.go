package replica

import (
	"crypto/rand"
	"slices"
	"strings"
)

const (
	lineageIDLength = 12
	// maxLineage bounds what a peer can have this node store. It holds the identifiers of 16 primaries.
	maxLineage = 16*(lineageIDLength+1) - 1
)

// A lineage is the history of a volume's data: a random identifier for each primary that the data has passed
// through, oldest first and separated by dots. Epochs cannot replace it, because a restored cluster reuses them.

func newLineage() string { return rand.Text()[:lineageIDLength] }

// extendLineage returns the lineage of a new primary whose copy has a lineage.
func extendLineage(lineage string) string {
	lineage += "." + newLineage()
	return lineage[max(0, len(lineage)-maxLineage):]
}

// descends reports whether the data of a lineage continues the data of ancestor.
func descends(lineage, ancestor string) bool {
	if ancestor == "" {
		return false
	}
	lastID := ancestor[strings.LastIndex(ancestor, ".")+1:]
	return slices.Contains(strings.Split(lineage, "."), lastID)
}

// Replacing must be called before a volume's directory gets the data of a backup. It starts a new lineage, so that
// other nodes keep their copies, which may be newer.
func (n *Node) Replacing(handle string) error {
	if !n.records.get(handle).hasLive() {
		return nil
	}
	return n.records.update(func(all map[string]Record) error {
		if r := all[handle]; r.hasLive() {
			r.Live = LiveRecord{Lineage: newLineage(), Epoch: r.Live.Epoch, Installing: r.Live.Installing}
			all[handle] = r
		}
		return nil
	})
}
