// Package hostnames finds the hostnames that the services of an earlier release keep. Their pods had their own names as
// hostnames, and programs such as RabbitMQ have stored their data under those names.
package hostnames

import (
	"cmp"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/stopped"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/internal/model/numbering"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/sdk"
)

// Kept has the entries of numbering.Scheme.Kept, by service.
type Kept map[string][]string

// With returns the remembered hostnames together with those of the deployed units. A workload's annotations take precedence,
// so that a user can discard a hostname. Its pods do not, because a restore can create the workload without its annotations.
func (k Kept) With(s watched.Snapshot, project string, units []*unit.Unit) Kept {
	merged := Kept{}
	maps.Copy(merged, k)
	for _, u := range units {
		if scheme := numbering.Of(u.Workload, nil); scheme != nil {
			merged[u.Name()] = scheme.Kept
		} else if scheme := k.SchemeOf(project, u); scheme != nil && len(scheme.Kept) == 0 {
			merged[u.Name()] = observe(s, u.Workload, scheme)
		}
	}
	maps.DeleteFunc(merged, func(_ string, hostnames []string) bool { return len(hostnames) == 0 })
	return merged
}

// SchemeOf returns the scheme for a unit, or nil for a unit whose pods have no numbers.
func (k Kept) SchemeOf(project string, u *unit.Unit) *numbering.Scheme {
	if u.IsOneOff() || workload.IsScheduled(u.Workload) {
		return nil
	}
	return &numbering.Scheme{Prefix: translate.ReplicaPrefix(project, u.Name(), u.Services[0].Container), Kept: k[u.Name()]}
}

// observe returns the hostnames of a workload's pods, as far as they differ from the defaults.
func observe(s watched.Snapshot, w sdk.Object, defaults *numbering.Scheme) (kept []string) {
	if !numbering.GetsHostname(&workload.Template(w).Spec) {
		return nil
	}
	pods, replicas := lastPods(s, w)
	if watched.KeyOf(w).Kind == "DaemonSet" {
		return byNode(pods)
	}
	pods = pods[:min(len(pods), replicas, stopped.MaxPods)]
	numbers := defaults.Numbers(pods)
	for _, pod := range pods {
		number := numbers[pod.Name]
		if number > stopped.MaxPods || numbering.HostnameOf(pod) == defaults.Hostname(number) {
			continue
		}
		kept = append(kept, make([]string, max(number-len(kept), 0))...)
		kept[number-1] = numbering.HostnameOf(pod)
	}
	return kept
}

// lastPods returns the pods that a workload has, or had before it was stopped, and its replicas. The pods that are replicas
// come first, and among them the oldest, which an unfinished update has not replaced.
func lastPods(s watched.Snapshot, w sdk.Object) (pods []*corev1.Pod, replicas int) {
	if r := stopped.Of(w); r != nil {
		for _, p := range r.Pods {
			pods = append(pods, p.Expand(workload.Template(w)))
		}
		return pods, int(r.Replicas)
	}
	pods = workload.Pods(s, w)
	slices.SortStableFunc(pods, func(a, b *corev1.Pod) int { return cmp.Compare(rank(a), rank(b)) })
	return pods, int(stopped.Replicas(w))
}

func rank(pod *corev1.Pod) int {
	switch {
	case podstate.Replica(pod):
		return 0
	case pod.Status.Phase != corev1.PodFailed:
		return 1
	}
	return 2
}

func byNode(pods []*corev1.Pod) (kept []string) {
	seen := map[string]bool{"": true}
	for _, pod := range pods {
		if node := pod.Spec.NodeName; !seen[node] && len(kept) < stopped.MaxPods {
			seen[node] = true
			kept = append(kept, numbering.KeptOn(node, numbering.HostnameOf(pod)))
		}
	}
	return kept
}
