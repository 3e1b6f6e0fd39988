package view

import (
	"time"

	"github.com/musterhq/muster/internal/model/workload"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/view/project"
)

const (
	// startGrace is the time for a new pod to start, in seconds.
	startGrace = 60
	// transitionTick is how often a stream is refreshed while it shows a workload that is stopping.
	transitionTick = 2 * time.Second
)

// livePods counts the pods of a workload that have not finished.
type livePods struct {
	all, starting, terminating int32
	// newest is nil if all pods are terminating.
	newest *item
}

// transitionOf returns project.Starting or project.Stopping for a workload whose own status is ahead of its pods, or else "".
func (s *snapshot) transitionOf(it *item) string {
	resource := it.entry.Key.Resource
	pods := func() livePods { return s.countLivePods(it.namespace)[workloadKey{it.kind.GVK.Kind, it.name}] }
	var isStopping bool
	switch {
	case resource == jobs:
		isStopping = it.marks != nil && it.marks.Stopped && it.health == viewv1.Health_HEALTH_INACTIVE && pods().all > 0
	case !runsPods(resource), it.health == viewv1.Health_HEALTH_HEALTHY:
	case factsOf(it).pods.Desired == 0:
		isStopping = factsOf(it).pods.Ready > 0 || pods().all > 0
	case it.status == "Unavailable":
		if p := pods(); p.starting > 0 && p.starting+p.terminating == p.all {
			return project.Starting
		}
	}
	if !isStopping {
		return ""
	}
	s.awaitsPods = true
	return project.Stopping
}

// isUpdateFailing reports whether a rollout's newest pod fails while the previous pods keep the workload ready.
func (s *snapshot) isUpdateFailing(it *item) bool {
	if !runsPods(it.entry.Key.Resource) || it.status != "Updating" || factsOf(it).pods.Ready == 0 {
		return false
	}
	pod := s.countLivePods(it.namespace)[workloadKey{it.kind.GVK.Kind, it.name}].newest
	return pod != nil && (pod.health == viewv1.Health_HEALTH_FAILING || s.crashLoops(pod))
}

// countLivePods counts the pods of a namespace that the caller may list. It decodes one pod of each controller.
func (s *snapshot) countLivePods(namespace string) map[workloadKey]livePods {
	all, known := s.livePods[namespace]
	if known {
		return all
	}
	all = map[workloadKey]livePods{}
	workloads := map[workloadKey]workloadKey{} // by controller
	for it := range s.items("pods", namespace) {
		if it.finished || it.ownerKind == "" {
			continue
		}
		controller := workloadKey{it.ownerKind, it.ownerName}
		key, known := workloads[controller]
		if !known {
			key.kind, key.name = workload.Of(it.object())
			workloads[controller] = key
		}
		counts := all[key]
		counts.all++
		switch {
		case it.status == "Terminating":
			counts.terminating++
		case it.health == viewv1.Health_HEALTH_PROGRESSING && s.now.Unix()-it.created <= startGrace:
			counts.starting++
		}
		if it.status != "Terminating" && (counts.newest == nil || it.created > counts.newest.created) {
			counts.newest = it
		}
		all[key] = counts
	}
	s.livePods[namespace] = all
	return all
}
