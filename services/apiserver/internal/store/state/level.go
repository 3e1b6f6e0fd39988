package state

import (
	"fmt"

	"github.com/musterhq/muster/internal/model/level"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
)

// LevelMax is the highest feature level that this version supports. A level defines what may be stored,
// logged and sent between members. A new feature is used only once the state has reached its level: see
// "Changing stored formats" in ../replica/DESIGN.md.
//
//	1  what the first release writes, which has no levels
//	2  snapshots and data directories record their level; the volume claim templates
//	   of StatefulSets are stored without defaults; fields and values that the first
//	   release does not support (registry.Kind.ValidateLevel1); non-default cluster
//	   CIDRs (cluster.NetworkingOf); an IPAddress for each cluster IP; additional
//	   ServiceCIDRs; allocations from the load balancer pool; encryption at rest of
//	   logs and snapshots; the keys and progress of key rotations and backups
//	3  data and fields that release 324d21b does not support:
//	   the values that registry.Kind.ValidateLevel2 lists; the kinds of resource.k8s.io;
//	   the keys and revocations of nodes; the authors of transactions; the table of
//	   objects whose history is erased
//	4  data that release ad4ce6d8 does not support: the values that registry.Kind.ValidateLevel3 lists;
//	   the commands of transactions' authors
//	5  data that release v0.4.0 does not support: the values that registry.Kind.ValidateLevel4 lists,
//	   and the fields that registry.Kind.Level4 removes; the Git commits of transactions' authors
//	6  data that release v0.5.0 does not support: the records of applications, and the values that
//	   registry.Kind.ValidateLevel lists for level 5
//	7  data that release v0.6.0 does not support: see the features of package level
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
