package restore

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/poddata"
	"github.com/musterhq/muster/internal/process/instant"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
	"github.com/musterhq/muster/services/apiserver/internal/hostpaths"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// maxExpectedNodes keeps an annotation small. A path that more nodes have is a cache or is replicated.
const maxExpectedNodes = 100

// expectHostPaths keeps the pods of a restored cluster from starting on host paths that lack their data. It runs while
// the pods still have their nodes.
func (c Cluster) expectHostPaths(ctx context.Context, w writer, data map[string]backup.Volume) error {
	view := w.replica.Store().View()
	uses := hostpaths.Uses(hostpaths.In(view))
	byNamespace := map[string][]hostpaths.Use{}
	byVolume := map[string][]hostpaths.Use{}
	for _, use := range uses {
		if use.Volume == "" {
			byNamespace[use.Namespace] = append(byNamespace[use.Namespace], use)
		} else {
			byVolume[use.Volume] = append(byVolume[use.Volume], use)
		}
	}
	for name, uses := range byVolume {
		pv := stored.Get[corev1.PersistentVolume](view, volumes, "", name)
		if err := w.expect(ctx, volumes, pv, &pv.ObjectMeta, c.expected(pv, uses)); err != nil {
			return err
		}
	}
	for name, uses := range byNamespace {
		if err := c.expectInNamespace(ctx, w, name, uses); err != nil {
			return err
		}
	}
	if c.NewMachines {
		c.reportHostPaths(uses, hostpaths.PoliciesIn(view), data)
	}
	return nil
}

func (c Cluster) expectInNamespace(ctx context.Context, w writer, name string, uses []hostpaths.Use) error {
	view := w.replica.Store().View()
	namespace := stored.Get[corev1.Namespace](view, "namespaces", "", name)
	if namespace == nil {
		return nil
	}
	all := c.expected(namespace, uses)
	for pod := range stored.List[corev1.Pod](view, "pods", name) {
		needed := poddata.Needed(all, poddata.Mounts(&pod.Spec))
		if err := w.expect(ctx, "pods", pod, &pod.ObjectMeta, needed); err != nil {
			return err
		}
	}
	return w.expect(ctx, "namespaces", namespace, &namespace.ObjectMeta, all)
}

// expected adds uses to what an object expects since an earlier restore.
func (c Cluster) expected(obj metav1.Object, uses []hostpaths.Use) []poddata.Expected {
	all := poddata.ExpectedBy(obj)
	for _, use := range uses {
		at := slices.IndexFunc(all, func(e poddata.Expected) bool { return e.Path == use.Path })
		switch {
		case c.NewMachines && at >= 0:
			all[at].Nodes = nil
		case c.NewMachines:
			all = append(all, poddata.Expected{Path: use.Path})
		case use.Node == "":
		case at < 0:
			all = append(all, poddata.Expected{Path: use.Path, Nodes: []string{use.Node}})
		case len(all[at].Nodes) > 0 && len(all[at].Nodes) < maxExpectedNodes && !slices.Contains(all[at].Nodes, use.Node):
			all[at].Nodes = append(all[at].Nodes, use.Node)
		}
	}
	return all
}

// expect stores an object of the present state with poddata.AnnotationExpected.
func (w writer) expect(ctx context.Context, resource string, obj registry.Object, meta *metav1.ObjectMeta, all []poddata.Expected) error {
	if len(all) == 0 {
		return nil
	}
	poddata.SetExpected(meta, all)
	put, err := stored.Rewrite(w.replica.Store().View(), resource, obj)
	if err != nil {
		return err
	}
	return w.apply(ctx, put)
}

// reportHostPaths says how each host path can get its data on a new machine.
func (c Cluster) reportHostPaths(uses []hostpaths.Use, policies hostpaths.Policies, data map[string]backup.Volume) {
	reported := map[string]bool{}
	for _, use := range slices.Backward(uses) { // The uses with a node come first.
		title := "host path " + use.Path
		if use.Node != "" {
			title = "host path " + hostpaths.Title(use.Node, use.Path)
		}
		if reported[title] {
			continue
		}
		reported[title] = true
		reported["host path "+use.Path] = true
		policy, decided := policies.For(use.Node, use.Path)
		if saved, ok := data[hostpaths.Handle(policy.Node, policy.Path)]; ok {
			c.report("%s: backed up at %s. The pods of %s wait until you run "+
				"`muster restore %[5]s:%[4]s --as NODE:%[4]s`",
				title, instant.Format(saved.Taken.UTC()), use.Workload(), policy.Path, policy.Node)
			continue
		}
		c.report("warning: %s: not in the backup. The pods of %s wait until you put the files in place, "+
			"or run `muster backup host-path accept %s`",
			title, use.Workload(), use.Path)
		if use.Node != "" && (!decided || policy.Include) {
			c.reportLost(title)
		}
	}
}
