package threeway

import (
	"cmp"
	"maps"
	"path"
	"slices"
)

// MaxDeletions is the number of files that a copy deletes without a question. A user who removes more has probably only
// discarded the local copy of a service's data.
const MaxDeletions = 25

// Bond is the reason why the changes of a Group stand or fall together.
type Bond int

// The bonds.
const (
	// OnePath is a path, with the local paths below it if the volume has a file there.
	OnePath Bond = iota
	// Database is an SQLite database with its journals. No process may have it open during the copy.
	Database
	// Binaries are the binary files of one directory, which may be a database of an unknown kind.
	Binaries
	// Deletions are more than MaxDeletions deleted files, or all of several files.
	Deletions
)

// Group has changes that the volume lacks, and that are copied together or not at all.
type Group struct {
	Bond    Bond
	Path    string
	Changes []Change
	// Conflict is true if the user must decide.
	Conflict bool
}

// Decide compares the changes with the volume. remote has the volume's entry of each changed path and of its parents.
func Decide(changes []Change, local List, remote map[string]Entry) []Group {
	g := grouper{remote: remote, databases: map[string]bool{}}
	deletions := 0
	for _, c := range changes {
		if c.isSQLite() {
			g.databases[c.Path] = true
		}
		if c.IsDeletion() && remote[c.Path].Kind.IsFile() {
			deletions++
		}
	}
	g.manyDeletions = deletions > MaxDeletions || (deletions > 1 && len(local.Entries) == 1)
	groups := map[key]Group{}
	for _, c := range changes {
		k := g.keyOf(c)
		group := groups[k]
		group.Bond = k.bond
		group.Path = k.path
		group.add(c, remote[c.Path])
		groups[k] = group
	}
	maps.DeleteFunc(groups, func(_ key, group Group) bool { return !slices.ContainsFunc(group.Changes, isEssential) })
	return slices.SortedFunc(maps.Values(groups), func(a, b Group) int {
		return cmp.Or(cmp.Compare(a.Path, b.Path), cmp.Compare(a.Bond, b.Bond))
	})
}

// isEssential is false for SQLite's shared memory, which changes whenever a process opens the database.
func isEssential(c Change) bool { return c.Path != mainFile(c.Path)+sharedMemory }

type key struct {
	bond Bond
	path string
}

type grouper struct {
	remote        map[string]Entry
	databases     map[string]bool
	manyDeletions bool
}

func (g grouper) keyOf(c Change) key {
	for _, dir := range Parents(c.Path) {
		if g.remote[dir].Kind.IsFile() {
			return key{OnePath, dir}
		}
	}
	switch {
	case g.databases[mainFile(c.Path)]:
		return key{Database, mainFile(c.Path)}
	case c.IsDeletion() && g.manyDeletions:
		return key{Deletions, Root}
	case c.Local.Kind == Binary && g.remote[c.Path].Kind != Directory, c.IsDeletion() && c.Base.Kind == Binary:
		return key{Binaries, path.Dir(c.Path)}
	}
	return key{OnePath, c.Path}
}

// add applies the rule to one path.
func (g *Group) add(c Change, remote Entry) {
	byService := !c.Base.Equal(remote)
	switch {
	case g.Bond == Database:
		isBlank := !isEssential(c) || (c.Base.Size == 0 && remote.Size == 0) // An idle service has an empty journal.
		g.Conflict = g.Conflict || (byService && !isBlank)
		if !c.Local.Equal(remote) {
			g.Changes = append(g.Changes, c)
		}
		return
	case c.Local.Equal(remote):
		if !c.Chmod || c.Local.Mode == remote.Mode {
			return
		}
	case c.Base.Equal(c.Local): // Only the mode has changed, and the content is the service's.
		return
	case c.Local.Kind == Directory && remote.Kind == Missing:
	default:
		g.Conflict = g.Conflict || byService || g.Bond == Deletions
	}
	g.Changes = append(g.Changes, c)
}
