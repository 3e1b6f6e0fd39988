package inventory

import (
	"context"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/sdk"
)

// holdMassDeletion holds everything if most workloads would go. The record remembers the hold, so that neither a
// partial confirmation nor a later apply releases the other objects.
func (p *plan) holdMassDeletion() {
	isMassDeletion := p.losesMostWorkloads() || p.losesEverything()
	for _, c := range p.candidates {
		switch {
		case c.Verdict.Reason == prune.Moving || c.Verdict.Reason == prune.Kept:
		case c.Confirmed:
			p.record.objects[c.key] = established
		case isMassDeletion || p.record.objects[c.key] == held:
			p.record.objects[c.key] = held
			c.Verdict = prune.Verdict{Reason: prune.MassDeletion, Detail: "it left the manifests together with most workloads, or with all other objects"}
		}
	}
	for ref, was := range p.record.objects {
		if was == added {
			p.record.objects[ref] = established
		}
	}
}

func (p *plan) losesMostWorkloads() bool {
	var census prune.Census
	for ref := range p.Declared {
		census.Declare(ref.groupKind(), p.record.objects[ref] == added)
	}
	for _, c := range p.candidates {
		if p.record.objects[c.key] != held {
			census.Drop(c.Candidate)
		}
	}
	return census.IsMassDeletion()
}

// losesEverything reports whether several objects go and none stays, as with the manifests of another application.
func (p *plan) losesEverything() bool {
	for ref := range p.Declared {
		if p.record.objects[ref] == established {
			return false
		}
	}
	going := 0
	for _, c := range p.candidates {
		if c.Verdict.Reason == prune.Moving || c.Verdict.Reason == prune.Kept {
			return false
		}
		if p.record.objects[c.key] == established {
			going++
		}
	}
	return going > 1
}

// nameClaims adds to the verdict on a held Namespace which PVCs a confirmation would delete.
func (p *plan) nameClaims(ctx context.Context) {
	for _, c := range p.candidates {
		if c.Kind.String() != "Namespace" || c.Verdict.Reason != prune.Stateful {
			continue
		}
		claims, err := sdk.List[*corev1.PersistentVolumeClaim](ctx, p.Client, sdk.ListOptions{Namespace: c.GetName()})
		if err == nil && len(claims.Items) > 0 { // The verdict warns of PVCs in any case.
			c.Verdict.Detail += fmt.Sprintf(" (it has %d, such as %s)", len(claims.Items), claims.Items[0].Name)
		}
	}
}

// holdContainers holds the Namespaces, CRDs and PersistentVolumes whose contents stay, even after a confirmation.
func (p *plan) holdContainers() {
	declared := append(slices.SortedFunc(maps.Keys(p.declaredAnywhere), Ref.compare), p.ConfigMap())
	staying := slices.Clone(declared)
	going := Set{}
	for _, c := range p.candidates {
		switch c.Verdict.Reason {
		case "":
			going.Insert(refOf(c.Object))
		case prune.Referenced:
		default:
			staying = append(staying, refOf(c.Object))
		}
	}
	for _, c := range p.candidates {
		var content Ref
		switch c.Verdict.Reason {
		case prune.Stateful: // A user can still confirm it together with its held contents.
			content = firstContent(c.Object, declared)
		case "":
			content = firstContent(c.Object, staying)
			if claim := boundClaim(c.Object); claim.Name != "" && !going.Has(claim) {
				content = claim
			}
		}
		if content.Name != "" {
			c.Verdict = prune.Verdict{Reason: prune.InUse, Detail: content.String() + " depends on it"}
		}
	}
}

// firstContent returns the first of refs that would be deleted with a container, or the zero value.
func firstContent(container prune.Object, refs []Ref) Ref {
	for _, ref := range refs {
		switch o := container.Object.(type) {
		case *corev1.Namespace:
			if ref.Namespace == o.Name {
				return ref
			}
		case *apiextensionsv1.CustomResourceDefinition:
			if ref.Group == o.Spec.Group && ref.Kind == o.Spec.Names.Kind {
				return ref
			}
		}
	}
	return Ref{}
}

// boundClaim returns the PVC of a bound PersistentVolume, or the zero value.
func boundClaim(o prune.Object) Ref {
	volume, ok := o.Object.(*corev1.PersistentVolume)
	if !ok || volume.Status.Phase != corev1.VolumeBound || volume.Spec.ClaimRef == nil {
		return Ref{}
	}
	return Ref{Kind: "PersistentVolumeClaim", Namespace: volume.Spec.ClaimRef.Namespace, Name: volume.Spec.ClaimRef.Name}
}
