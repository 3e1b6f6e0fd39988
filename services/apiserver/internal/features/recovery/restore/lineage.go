package restore

import (
	"cmp"
	"slices"
	"strings"

	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/internal/cluster"
)

// lineage selects among the backups of clusters that share a destination. A restored cluster has its ancestors' recovery
// keys, so a key alone does not show whose backup a file is.
type lineage struct {
	// own and ancestors are backup.ShortIDs.
	own       string
	ancestors []string
	// keys are the cluster's, and given are the caller's other keys.
	keys, given []backup.Key
	// named is set if the caller has chosen a file.
	named bool
}

func (s *Service) lineage(r *volumev1.RestoreNamespaceRequest) lineage {
	view := s.replica.Store().View()
	l := lineage{own: backup.ShortID(s.config.ClusterID), keys: s.config.Keys(view), named: r.GetBackup() != ""}
	for _, id := range cluster.Ancestors(view) {
		l.ancestors = append(l.ancestors, backup.ShortID(id))
	}
	for _, key := range r.GetKeys() {
		if !slices.Contains(l.keys, backup.Key(key)) {
			l.given = append(l.given, backup.Key(key))
		}
	}
	return l
}

// keysFor withholds the cluster's keys from another cluster's file, so that no search takes the data of a test copy.
func (l lineage) keysFor(file string) []backup.Key {
	name, _ := backup.ParseName(file)
	if l.named || name.Cluster == l.own || slices.Contains(l.ancestors, name.Cluster) {
		return slices.Concat(l.keys, l.given)
	}
	return l.given
}

// compare puts the newest file first, and the ancestors' files last, because an ancestor may still be running.
func (l lineage) compare(a, b string) int {
	rank := func(file string) int {
		if name, _ := backup.ParseName(file); slices.Contains(l.ancestors, name.Cluster) {
			return 1
		}
		return 0
	}
	return cmp.Or(rank(a)-rank(b), strings.Compare(b, a))
}
