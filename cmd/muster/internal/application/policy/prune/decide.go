package prune

import (
	"cmp"
	"slices"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
)

// Candidate is an object that has left the manifests.
type Candidate struct {
	Object
	// Confirmed is true if a user has agreed to the deletion.
	Confirmed bool
	// Verdict is the result of Decide. The caller may preset a reason to hold or keep the object.
	Verdict Verdict
}

// NewCandidate returns the candidate for an obsolete object, which is Kept if its annotations say so.
func NewCandidate(o Object) Candidate {
	if IsKept(o) {
		return Candidate{Object: o, Verdict: Keep}
	}
	return Candidate{Object: o}
}

// Decide sets the verdicts on the candidates of the namespace. isDeclared reports whether any manifests have an object.
func (n Namespace) Decide(candidates []*Candidate, isDeclared func(Object) bool) {
	declared := slices.DeleteFunc(slices.Clone(n.Objects), func(o Object) bool { return !isDeclared(o) })
	for _, c := range candidates {
		dependents := n.Dependents(c.Object)
		owned := slices.IndexFunc(dependents, isDeclared)
		user := slices.IndexFunc(declared, func(o Object) bool { return mounts(o, c.Object) })
		switch {
		case c.Verdict.Reason == Kept:
		case owned >= 0:
			c.Verdict = because(InUse, "it owns %s, which is still in the manifests", dependents[owned])
		case user >= 0:
			c.Verdict = because(InUse, "%s mounts it", declared[user])
		case c.Confirmed:
			c.Verdict = Verdict{}
		default:
			c.Verdict = cmp.Or(n.Risk(c.Object), riskToHostData(c.Object, declared), claimedByOthers(c.Object), c.Verdict)
		}
	}
	// An object that stays can need further candidates.
	for changed := true; changed; {
		changed = n.keepNeeded(candidates)
	}
}

// Census counts the workloads of a deployment, to detect a mass deletion.
type Census struct{ going, staying, added int }

// Declare counts an object that the deployment has. isNew is true if the deployment creates the object.
func (c *Census) Declare(kind schema.GroupKind, isNew bool) {
	switch {
	case !IsWorkload(kind):
	case isNew:
		c.added++
	default:
		c.staying++
	}
}

// Drop counts an object that has left the deployment.
func (c *Census) Drop(obsolete Candidate) {
	switch {
	case !IsWorkload(obsolete.Kind):
	case obsolete.Verdict.Reason == Moving || obsolete.Verdict.Reason == Kept:
		c.staying++
	default:
		c.going++
	}
}

// IsMassDeletion reports whether more workloads go than stay. New workloads do not count as staying, because they may
// be from the wrong directory, except that one workload may be renamed.
func (c *Census) IsMassDeletion() bool {
	isRename := c.going == 1 && c.added > 0
	return c.going > c.staying && !isRename
}

func claimedByOthers(o Object) Verdict {
	owners := o.GetOwnerReferences()
	switch {
	case len(owners) > 0:
		return because(Owned, "the %s %s owns it", owners[0].Kind, owners[0].Name)
	case hasOption(o.GetAnnotations()[argoOptions], "Prune=confirm"):
		return because(Requested, "it has the sync option Prune=confirm")
	}
	return Verdict{}
}

// keepNeeded keeps the candidates that the staying objects need, and reports whether there were any.
func (n Namespace) keepNeeded(candidates []*Candidate) (changed bool) {
	going := sets.New[types.UID]()
	staying := map[types.UID]Reason{}
	for _, c := range candidates {
		if c.Verdict.Reason != "" {
			staying[c.GetUID()] = c.Verdict.Reason
			continue
		}
		going.Insert(c.GetUID())
		for _, d := range n.Dependents(c.Object) {
			going.Insert(d.GetUID())
		}
	}
	for _, user := range n.Objects {
		if going.Has(user.GetUID()) {
			continue
		}
		references := References(user.Object)
		for _, c := range candidates {
			switch {
			case c.Verdict.Reason != "":
				continue
			case mounts(user, c.Object):
				c.Verdict = because(InUse, "%s mounts it", user)
			case staying[user.GetUID()] == Kept && supports(c.Object, user):
				c.Verdict = because(Kept, "%s may need it", user)
			case names(user, references, c.Object):
				c.Verdict = because(Referenced, "%s refers to it", user)
			case staying[user.GetUID()] != "" && supports(c.Object, user):
				c.Verdict = because(Referenced, "%s may need it", user)
			default:
				continue
			}
			changed = true
		}
	}
	return changed
}
