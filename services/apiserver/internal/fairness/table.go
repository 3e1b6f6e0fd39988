package fairness

import (
	"cmp"
	"maps"
	"slices"
	"sync/atomic"

	flowcontrolv1 "k8s.io/api/flowcontrol/v1"
	"k8s.io/apiserver/pkg/apis/flowcontrol/bootstrap"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/fairness/seats"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// The storage resource names.
const (
	flowSchemas    = "flowschemas." + flowcontrolv1.GroupName
	priorityLevels = "prioritylevelconfigurations." + flowcontrolv1.GroupName
)

// table holds the compiled FlowSchemas and their priority levels. It is immutable except for the revision.
type table struct {
	revision                atomic.Uint64 // the latest revision for which the table is known to be current
	schemasMark, levelsMark state.Mark

	schemas []*schema // the first to match is first
	levels  map[string]*level
}

// schema is a FlowSchema.
type schema struct {
	*flowcontrolv1.FlowSchema
	entry *state.Entry // nil: it is not stored
	rules []rule
	level *level
	uid   []string // as a header's values
}

// level is a PriorityLevelConfiguration.
type level struct {
	*flowcontrolv1.PriorityLevelConfiguration
	seats   *seats.Level
	uid     []string // as a header's values
	exempt  bool
	inOrder bool // there is one queue for all flows
}

func newLevel(of *flowcontrolv1.PriorityLevelConfiguration) *level {
	l := &level{PriorityLevelConfiguration: of, uid: []string{string(of.UID)}, exempt: of.Spec.Type == flowcontrolv1.PriorityLevelEnablementExempt}
	if limited := of.Spec.Limited; limited != nil && limited.LimitResponse.Queuing != nil {
		l.inOrder = limited.LimitResponse.Queuing.Queues == 1
	}
	return l
}

// current reports whether the table is up to date with the view.
func (t *table) current(view state.View) bool {
	if t.revision.Load() == view.Revision() {
		return true
	}
	if t.schemasMark != view.Mark(flowSchemas, "") || t.levelsMark != view.Mark(priorityLevels, "") {
		return false
	}
	t.revision.Store(view.Revision())
	return true
}

// next returns the table for the view, reusing what t has already decoded. Default objects that are not
// stored have Kubernetes' definitions.
func (t *table) next(view state.View) *table {
	out := &table{schemasMark: view.Mark(flowSchemas, ""), levelsMark: view.Mark(priorityLevels, ""), levels: map[string]*level{}}
	out.revision.Store(view.Revision())
	for _, l := range slices.Concat(bootstrap.MandatoryPriorityLevelConfigurations, bootstrap.SuggestedPriorityLevelConfigurations) {
		out.levels[l.Name] = newLevel(l)
	}
	for e := range view.List(priorityLevels, "") {
		stored := &flowcontrolv1.PriorityLevelConfiguration{}
		if stored.Unmarshal(e.Value()) == nil {
			out.levels[stored.Name] = newLevel(stored)
		}
	}
	schemas := map[string]*schema{}
	for _, s := range slices.Concat(bootstrap.MandatoryFlowSchemas, bootstrap.SuggestedFlowSchemas) {
		schemas[s.Name] = newSchema(s, nil)
	}
	known := map[*state.Entry]*schema{}
	for _, s := range t.schemas {
		known[s.entry] = s
	}
	for e := range view.List(flowSchemas, "") {
		if s := known[e]; s != nil {
			again := *s
			schemas[s.Name] = &again
			continue
		}
		stored := &flowcontrolv1.FlowSchema{}
		if stored.Unmarshal(e.Value()) == nil {
			schemas[stored.Name] = newSchema(stored, e)
		}
	}
	for _, s := range schemas {
		// A FlowSchema whose priority level is missing matches nothing.
		s.level = out.levels[s.Spec.PriorityLevelConfiguration.Name]
		if s.level != nil {
			out.schemas = append(out.schemas, s)
		}
	}
	slices.SortFunc(out.schemas, func(a, b *schema) int {
		return cmp.Or(cmp.Compare(a.Spec.MatchingPrecedence, b.Spec.MatchingPrecedence), cmp.Compare(a.Name, b.Name))
	})
	return out
}

func newSchema(of *flowcontrolv1.FlowSchema, e *state.Entry) *schema {
	s := &schema{FlowSchema: of, entry: e, uid: []string{string(of.UID)}}
	for i := range of.Spec.Rules {
		s.rules = append(s.rules, newRule(&of.Spec.Rules[i]))
	}
	return s
}

// match returns the first matching FlowSchema, and whether the result depends on more than the user.
// Kubernetes' catch-all matches all remaining requests.
func (t *table) match(u *access.User, attrs Attributes) (_ *schema, inspected bool) {
	var request *auth.Request
	for _, s := range t.schemas {
		for i := range s.rules {
			r := &s.rules[i]
			if !r.matchesUser(u) {
				continue
			}
			if r.everything {
				return s, request != nil
			}
			if r.excludes(attrs.Path()) {
				continue
			}
			if request == nil {
				request = new(attrs.Request())
			}
			if r.matches(request) {
				return s, true
			}
		}
	}
	return t.schemas[len(t.schemas)-1], true
}

// sorted returns the levels by name.
func (t *table) sorted() []*level {
	return slices.SortedFunc(maps.Values(t.levels), func(a, b *level) int { return cmp.Compare(a.Name, b.Name) })
}
