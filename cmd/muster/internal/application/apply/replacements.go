package apply

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/musterhq/muster/cmd/muster/internal/application/inventory"
	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	policy "github.com/musterhq/muster/cmd/muster/internal/application/policy/replacement"
	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
	"github.com/musterhq/muster/sdk"
)

const stopAdvice = "stop the old pods with kubectl first"

// checkReplacements rejects manifests that would stop a working pod whose replacement is known not to start. It skips a
// workload that it cannot read or preview, because the apply reports those errors.
func (cfg Config) checkReplacements(ctx context.Context, manifests []manifest.Manifest, predecessors []predecessor, obsolete inventory.Result) error {
	changesNodes := slices.ContainsFunc(manifests, func(m manifest.Manifest) bool { return m.Group == "" && m.Kind == "Node" })
	if cfg.DryRun || changesNodes {
		return nil
	}
	updates := map[string][]policy.Update{}
	for _, m := range manifests {
		m.Namespace = cmp.Or(m.Namespace, cfg.Namespace)
		if m.Group == appsv1.GroupName && prune.IsWorkload(m.GroupKind()) && !prune.IsCreateOnly(annotations(m)) {
			updates[m.Namespace] = append(updates[m.Namespace], cfg.updateOf(ctx, m, predecessors))
		}
	}
	var errs []error
	for _, namespace := range slices.Sorted(maps.Keys(updates)) {
		if !slices.ContainsFunc(updates[namespace], func(u policy.Update) bool { return u.StopsFirst }) {
			continue
		}
		plan := policy.Plan{
			Updates:          append(updates[namespace], cfg.removals(ctx, obsolete, namespace)...),
			ChangesAdmission: cfg.changesAdmission(ctx, manifests, namespace),
		}
		errs = append(errs, plan.Check(ctx, cfg.Client))
	}
	return errors.Join(errs...)
}

// updateOf returns what a workload's manifest does to pods.
func (cfg Config) updateOf(ctx context.Context, m manifest.Manifest, predecessors []predecessor) policy.Update {
	live, liveErr := prune.Get(ctx, cfg.Client, m.GroupVersionKind, m.Namespace, m.Name)
	u := policy.Update{Subject: inNamespace(m), Override: stopAdvice}
	if liveErr == nil {
		u.Old = cfg.podsOf(ctx, live)
	}
	var err error
	if len(u.Old) > 0 {
		u.Next, err = cfg.preview(ctx, m, live)
		u.StopsFirst = err == nil && policy.StopsFirst(u.Next.Object) && !equality.Semantic.DeepEqual(live.Template(), u.Next.Template())
	} else {
		u.Next, err = prune.Decode(m.JSON)
	}
	if err != nil {
		return policy.Update{}
	}
	for _, p := range predecessors {
		if p.Namespace == m.Namespace && (prune.Conflicts{}).Needs(p.stored, live, u.Next) != "" {
			u.Old = append(u.Old, cfg.podsOf(ctx, p.stored)...)
			u.StopsFirst = true
		}
	}
	return u
}

// removals returns the obsolete workloads that free their capacity in time. An apply that waits prunes only afterwards.
func (cfg Config) removals(ctx context.Context, obsolete inventory.Result, namespace string) (updates []policy.Update) {
	for _, item := range obsolete.Deleted {
		if cfg.Wait || item.Namespace != namespace || item.Group != appsv1.GroupName {
			continue
		}
		if old, err := prune.Get(ctx, cfg.Client, appsv1.SchemeGroupVersion.WithKind(item.Kind), namespace, item.Name); err == nil {
			updates = append(updates, policy.Update{Old: cfg.podsOf(ctx, old)})
		}
	}
	return updates
}

// changesAdmission reports whether the manifests may change which pods a namespace admits.
func (cfg Config) changesAdmission(ctx context.Context, manifests []manifest.Manifest, namespace string) bool {
	return slices.ContainsFunc(manifests, func(m manifest.Manifest) bool {
		m.Namespace = cmp.Or(m.Namespace, cfg.Namespace)
		if kind := m.GroupKind().String(); m.Namespace != namespace || (kind != "ResourceQuota" && kind != "LimitRange") {
			return false
		}
		live, err := prune.Get(ctx, cfg.Client, m.GroupVersionKind, m.Namespace, m.Name)
		if err != nil {
			return true
		}
		next, err := cfg.preview(ctx, m, live)
		return err != nil || !equality.Semantic.DeepEqual(admissionOf(live), admissionOf(next))
	})
}

// admissionOf returns the part of an object that decides about pods.
func admissionOf(o prune.Object) any {
	switch o := o.Object.(type) {
	case *corev1.ResourceQuota:
		return o.Spec
	case *corev1.LimitRange:
		return o.Spec
	}
	return nil
}

// preview returns an existing object as the server would store it after the apply.
func (cfg Config) preview(ctx context.Context, m manifest.Manifest, live prune.Object) (prune.Object, error) {
	if _, err := cfg.adapter.Adapt(ctx, &m); err != nil {
		return prune.Object{}, err
	}
	op := sdk.ApplyTypeOp(sdk.TypeName(live.Object), cfg.Manager, m.JSON, cfg.Options...)
	done, err := new(sdk.Transaction).Add(op).DryRun(ctx, cfg.Client)
	if err != nil {
		return prune.Object{}, err
	}
	stored, err := sdk.Stored[*unstructured.Unstructured](done, 0)
	if err != nil {
		return prune.Object{}, err
	}
	stored.SetGroupVersionKind(m.GroupVersionKind)
	text, err := stored.MarshalJSON()
	if err != nil {
		return prune.Object{}, err
	}
	return prune.Decode(text)
}

// podsOf returns a workload's pods, with the highest ordinal first, as a StatefulSet replaces them.
func (cfg Config) podsOf(ctx context.Context, w prune.Object) []*corev1.Pod {
	var selector *metav1.LabelSelector
	switch w := w.Object.(type) {
	case *appsv1.Deployment:
		selector = w.Spec.Selector
	case *appsv1.StatefulSet:
		selector = w.Spec.Selector
	case *appsv1.DaemonSet:
		selector = w.Spec.Selector
	default:
		return nil
	}
	page, err := sdk.List[*corev1.Pod](ctx, cfg.Client, sdk.ListOptions{Namespace: w.GetNamespace(), LabelSelector: metav1.FormatLabelSelector(selector)})
	if err != nil {
		return nil
	}
	slices.SortFunc(page.Items, func(a, b *corev1.Pod) int {
		return cmp.Or(cmp.Compare(len(b.Name), len(a.Name)), cmp.Compare(b.Name, a.Name))
	})
	return page.Items
}
