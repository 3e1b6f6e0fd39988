package threeway

import (
	"maps"
	"slices"
)

// Change is a path that has changed locally since the last copy.
type Change struct {
	Path        string
	Base, Local Entry
	// Chmod is true if the user has changed the mode.
	Chmod bool
}

// IsDeletion reports whether the path is missing locally.
func (c Change) IsDeletion() bool { return c.Local.Kind == Missing }

// Difference has the local changes, sorted by path.
type Difference struct {
	// Changes can be copied.
	Changes []Change
	// Databases has the changes within the data directory of each database, which cannot be copied file by file.
	Databases map[string][]Change
	// Absent has the paths of the base that the local directory lacks, but that the user has not deleted. Foreign has the files
	// among them that came from another origin.
	Absent, Foreign []string
}

// MayDiffer reports whether a local file must be read to know whether it has changed.
func (l List) MayDiffer(name string, local Entry) bool {
	if base, listed := l.Entries[name]; listed {
		return !base.HasStampOf(local)
	}
	return local.Modified == 0 || local.Modified > l.Time || !l.omits(name)
}

// Compare returns the local changes.
func Compare(base, local List) Difference {
	d := Difference{Databases: map[string][]Change{}}
	all := maps.Clone(local.Entries)
	maps.Copy(all, base.Entries)
	databases := databaseDirectories(all)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		c := change(base, local, name)
		switch root := databases.of(name); {
		case local.hides(name):
			d.Absent = append(d.Absent, name)
		case c.IsDeletion() && c.Base.Origin != local.Origin:
			d.Absent = append(d.Absent, name)
			if c.Base.Kind.IsFile() {
				d.Foreign = append(d.Foreign, name)
			}
		case !c.Chmod && (c.Base.Equal(c.Local) || !base.MayDiffer(name, c.Local)):
		case c.isBlankJournal(all):
		case root != "":
			d.Databases[root] = append(d.Databases[root], c)
		default:
			d.Changes = append(d.Changes, c)
		}
	}
	d.Changes = withJournals(d.Changes, base, local)
	return d
}

func change(base, local List, name string) Change {
	c := Change{Path: name, Base: base.Entries[name], Local: local.Entries[name]}
	isLost := func(dir string) bool { return base.Entries[dir].Kind == Other && base.Entries[dir].Unlisted }
	if c.Base.Kind == Missing && slices.ContainsFunc(Parents(name), isLost) {
		c.Base.Kind = Other
	}
	// The modes of two checkouts differ by their umasks.
	isComparable := c.Base.Origin == local.Origin && c.Base.Kind != Other && c.Local.Kind != Missing && c.Local.Kind != Symlink
	c.Chmod = isComparable && c.Base.Mode != c.Local.Mode
	return c
}

// hides reports whether a path is unreadable, or is below an unreadable directory.
func (l List) hides(name string) bool {
	return len(l.Unreadable) > 0 && slices.ContainsFunc(append(Parents(name), name), func(path string) bool {
		_, found := slices.BinarySearch(l.Unreadable, path)
		return found
	})
}

// Next returns the base after a copy. The pending changes have been neither copied nor dismissed, and remain changes.
func Next(base, local List, d Difference, pending []Change) List {
	next := List{Entries: maps.Clone(local.Entries), Origin: local.Origin, Time: local.Time}
	for _, name := range d.Absent {
		if entry, listed := base.Entries[name]; listed {
			next.Entries[name] = entry
		} else if base.omits(name) {
			next.Entries[name] = Entry{Kind: Other, Unlisted: true}
		} else {
			delete(next.Entries, name)
		}
	}
	for _, c := range pending {
		next.Time = base.Time
		next.Entries[c.Path] = c.Base
		if c.Base.Kind == Missing {
			delete(next.Entries, c.Path)
		}
	}
	return next
}
