package service

import (
	"cmp"
	"context"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/musterhq/muster/cmd/muster/internal/client/explain/causes"
	"github.com/musterhq/muster/internal/model/numbering"
	"github.com/musterhq/muster/internal/model/routecheck"
	"github.com/musterhq/muster/sdk"
)

// EmptySelector has the facts about a selector that matches no pod.
type EmptySelector struct {
	// Workload, such as "deployment/web", is a workload whose pods would match. The selector is then not the cause.
	Workload string
	// Candidates are the first pods of the namespace.
	Candidates []routecheck.Candidate
}

// GatherEmptySelector reads the facts about a Service that selects no pod. It skips what the user may not read.
func GatherEmptySelector(ctx context.Context, client *sdk.Client, s *corev1.Service) (e EmptySelector) {
	e.Workload = cmp.Or(
		workloadOf(ctx, client, s, "deployment", func(w *appsv1.Deployment) labels.Set { return w.Spec.Template.Labels }),
		workloadOf(ctx, client, s, "statefulset", func(w *appsv1.StatefulSet) labels.Set { return w.Spec.Template.Labels }),
		workloadOf(ctx, client, s, "daemonset", func(w *appsv1.DaemonSet) labels.Set { return w.Spec.Template.Labels }),
	)
	pods, err := sdk.List[*corev1.Pod](ctx, client, sdk.ListOptions{Namespace: s.Namespace, Limit: routecheck.MaxCandidates})
	if err != nil {
		return e
	}
	for _, pod := range pods.Items {
		e.Candidates = append(e.Candidates, routecheck.Candidate{Name: pod.Name, Labels: labels.Set(pod.Labels)})
	}
	return e
}

// workloadOf names a workload of one kind whose pods a Service would select, or returns "".
func workloadOf[T sdk.Object](ctx context.Context, client *sdk.Client, s *corev1.Service, kind string, podLabels func(T) labels.Set) string {
	workloads, err := sdk.List[T](ctx, client, sdk.ListOptions{Namespace: s.Namespace})
	if err != nil {
		return ""
	}
	for _, w := range workloads.Items {
		if labels.ValidatedSetSelector(numbering.TemplateSelector(s.Spec.Selector)).Matches(podLabels(w)) {
			return kind + "/" + w.GetName()
		}
	}
	return ""
}

// Problem describes the Service, and adds the cause to the list if that is the selector.
func (e EmptySelector) Problem(s *corev1.Service, list *causes.List) string {
	if e.Workload != "" {
		return fmt.Sprintf("the Service %s/%s has no endpoints, because %s has no pods: see `kubectl describe %[3]s -n %[1]s`", s.Namespace, s.Name, e.Workload)
	}
	c, _ := routecheck.NoMatchingPods(s, e.Candidates)
	return list.AddCause(c) + ": see `kubectl get pods -n " + s.Namespace + " --show-labels`"
}
