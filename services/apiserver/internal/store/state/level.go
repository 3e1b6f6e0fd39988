package state

import (
	"fmt"

	"github.com/musterhq/muster/internal/model/level"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
)

// LevelMax is the highest feature level that this version supports. A level defines what may be stored,
// logged and sent between members. A new feature is used only once the state has reached its level: see
// "Changing stored formats" in ../replica/DESIGN.md.
const LevelMax = level.Max

// Level is the state's feature level. Only a log entry raises it, and it never decreases.
func (v View) Level() uint32 { return v.at.level }

// LevelVersion is a version of Muster that supports the level; empty at level 1.
func (v View) LevelVersion() string { return v.at.levelVersion }

// Level is the feature level of the image.
func (i *Image) Level() uint32 { return i.at.level }

// LevelVersion is a version of Muster that supports the level; empty at level 1.
func (i *Image) LevelVersion() string { return i.at.levelVersion }

// Supports returns the highest feature level that the store can be raised to.
func (s *Store) Supports() uint32 { return s.supports }

// Raise applies the log entry at index that raises the feature level. A lower level changes nothing. An
// unsupported level returns a NewerError and is not applied. Like Apply, it must not be called concurrently.
func (s *Store) Raise(index uint64, to *storev1.Raise) error {
	if to.GetLevel() > s.supports {
		return &NewerError{What: fmt.Sprintf("log entry %d", index), Level: to.GetLevel(), Supports: s.supports, Version: to.GetVersion()}
	}
	next := *s.current.Load()
	next.index = index
	if to.GetLevel() > next.level {
		next.level, next.levelVersion = to.GetLevel(), to.GetVersion()
	}
	s.current.Store(&next)
	s.hashes.add(View{&next})
	return nil
}

// Admits returns an error if a server that supports levels up to supports is too old for this state.
func (v View) Admits(server string, supports uint32) error {
	supports = max(supports, level.First)
	if supports >= v.Level() {
		return nil
	}
	return fmt.Errorf("server %s runs a version of muster that is too old for this cluster: it supports feature levels up to %d, and the cluster is at level %d; install muster %s or a newer version there",
		server, supports, v.Level(), v.LevelVersion())
}

// NewerError means that the data was written by a newer version of Muster.
type NewerError struct {
	What     string // e.g. "log entry 7"
	Level    uint32 // required feature level; 0 if unknown
	Supports uint32 // the highest level that this version supports
	Version  string // a version that supports Level; empty if none is known
}

// Error says what to install.
func (e *NewerError) Error() string {
	what := e.What + " contains data that this version of muster does not support"
	if e.Level > 0 {
		what = fmt.Sprintf("%s needs feature level %d, and this version of muster supports levels up to %d", e.What, e.Level, e.Supports)
	}
	if e.Version == "" {
		return what + ": install the version that the other servers run (`muster member list` shows it), or a newer one; the data can stay where it is"
	}
	return fmt.Sprintf("%s: install muster %s or a newer version; the data can stay where it is", what, e.Version)
}
