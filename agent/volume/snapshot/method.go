package snapshot

import (
	"strings"

	"github.com/musterhq/muster/internal/linux/btrfs"
	"github.com/musterhq/muster/internal/linux/safedir"
)

// Method is how a file system captures volumes.
type Method int

// The methods, from the slowest to the fastest.
const (
	Copy Method = iota
	Reflink
	Subvolume
)

// Method returns how this node captures new volumes. The volumes directory must exist.
func (m *Manager) Method() Method {
	switch {
	case btrfs.Holds(m.cfg.Local.Dir):
		return Subvolume
	case m.cfg.Local.SharesBlocks():
		return Reflink
	}
	return Copy
}

// growth estimates by how many bytes dest grows when it becomes a copy of source. The estimate may be too low.
func (m *Manager) growth(source, dest string) int64 {
	if m.Method() != Copy && strings.HasPrefix(source, m.cfg.Local.Dir) { // A host path may be on another disk.
		return 0
	}
	from, _ := safedir.Usage(source)
	to, _ := safedir.Usage(dest)
	return max(0, from.Bytes-to.Bytes)
}
