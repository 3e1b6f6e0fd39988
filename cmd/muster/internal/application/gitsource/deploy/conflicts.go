package deploy

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/plan"
	"github.com/musterhq/muster/cmd/muster/internal/application/inventory"
	"github.com/musterhq/muster/internal/model/gitstatus"
)

// rejectConflicts fails the targets that declare an object or a project of another target, or an object of the source.
func (s *snapshot) rejectConflicts() {
	declarers := map[string][]string{}
	own := map[string]bool{}
	for _, target := range s.files.Targets {
		location := s.revision.Targets[target].Location
		if location.Project != "" {
			name := "Compose project " + location.Project
			declarers[name] = append(declarers[name], target)
		}
		own[inventory.Inventory{Namespace: s.Namespace, Name: location.Inventory}.ConfigMap().String()] = true
		for _, ref := range s.summaries[target].Objects {
			ref = s.scoped(ref)
			name := ref.String()
			declarers[name] = append(declarers[name], target)
			if s.isOwn(ref) {
				own[name] = true
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(declarers)) {
		targets := slices.Compact(declarers[name])
		switch {
		case own[name]:
			s.reject(targets, fmt.Errorf("%s belongs to the source itself: remove it from the repository, and change the source with `muster git add`", name))
		case len(targets) > 1:
			s.reject(targets, fmt.Errorf("several targets declare %s: rename it, or keep it in only one of %s", name, strings.Join(targets, ", ")))
		}
	}
}

// scoped removes the namespace of a cluster-scoped object.
func (s *snapshot) scoped(ref inventory.Ref) inventory.Ref {
	if s.clusterScoped[schema.GroupKind{Group: ref.Group, Kind: ref.Kind}] {
		ref.Namespace = ""
	}
	return ref
}

func (s *snapshot) isOwn(ref inventory.Ref) bool {
	return (ref.Namespace == s.Namespace || ref.Namespace == "") && gitstatus.IsOwnName(s.Name, ref.Name)
}

func (s *snapshot) reject(targets []string, err error) {
	failure := newFailure(s.filter, gitstatus.CauseConflict, err)
	for _, target := range targets {
		s.revision.Targets[target] = plan.Rendered{Kind: s.summaries[target].Kind, Failure: failure}
	}
}
