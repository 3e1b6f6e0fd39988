package replica

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
)

// job sends the volumes of a group to one node.
type job struct {
	target   string
	group    []localVolume
	interval time.Duration
	// optional is true if the job only updates an optional standby.
	optional bool
}

// key changes whenever the job has to restart.
func (j job) key() string {
	epochs := each(j.group, func(v localVolume) string { return fmt.Sprint(v.uid(), "/", v.Epoch) })
	return fmt.Sprint(j.target, j.interval, epochs)
}

func (j job) has(v localVolume) bool {
	return slices.ContainsFunc(j.group, func(own localVolume) bool { return own.uid() == v.uid() })
}

// sender controls the goroutine of a job. A job that becomes required, as by a move, does not restart, because its next
// transfer would compare everything.
type sender struct {
	cancel   context.CancelFunc
	optional atomic.Bool
	// required ends the wait of a job that is no longer optional.
	required signal
}

func (s *sender) setOptional(optional bool) {
	wasOptional := s.optional.Swap(optional)
	if wasOptional && !optional {
		s.required.notify()
	}
}

func byHandle(a, b localVolume) int { return strings.Compare(a.Handle, b.Handle) }

// groupsOf joins the volumes that share a pod, or a group that the controller has recorded. Recorded groups
// outlast their pods, but lag behind a new pod.
func groupsOf(volumes []localVolume, pods []*corev1.Pod) [][]localVolume {
	type link struct{ namespace, pod, group string }
	users := map[string][]link{}
	for _, pod := range pods {
		for _, claim := range volumebinding.ClaimNames(pod) {
			key := pod.Namespace + "/" + claim
			users[key] = append(users[key], link{namespace: pod.Namespace, pod: pod.Name})
		}
	}
	sorted := slices.SortedFunc(slices.Values(volumes), byHandle)
	return localvolume.Partition(sorted, func(v localVolume) (links []link) {
		// A released volume still names its former PVC.
		if ref := v.pv.Spec.ClaimRef; ref != nil && v.pv.Status.Phase != corev1.VolumeReleased {
			links = append(links, users[ref.Namespace+"/"+ref.Name]...)
		}
		if v.Group != "" {
			links = append(links, link{group: v.Group})
		}
		return links
	})
}

// plan returns the jobs by key.
func plan(groups [][]localVolume) map[string]job {
	type route struct {
		target string
		group  int
	}
	byGroup := map[route]job{}
	for i, group := range groups {
		for _, v := range group {
			interval := localvolume.PolicyOf(v.pv.Annotations).Interval // 0 if only another volume requests the standby
			for _, target := range v.targets() {
				key := route{target: target, group: i}
				j := byGroup[key]
				j.target = target
				j.group = append(j.group, v)
				shorter := interval != 0 && interval < j.interval
				if j.interval == 0 || shorter {
					j.interval = interval
				}
				byGroup[key] = j
			}
		}
	}
	jobs := map[string]job{}
	for _, j := range byGroup {
		j.interval = max(cmp.Or(j.interval, localvolume.DefaultInterval), time.Second)
		j.optional = !slices.ContainsFunc(j.group, func(v localVolume) bool { return !v.optionalOn(j.target) })
		// Sending only a part of a group would leave the copies at different instants.
		// A former primary first turns its data into the copy, which saves a full transfer.
		mustWait := func(v localVolume) bool { return v.awaitsData() || v.formerIndex(j.target) >= 0 }
		if !slices.ContainsFunc(j.group, mustWait) {
			jobs[j.key()] = j
		}
	}
	return jobs
}

// replicated returns this node's volumes that have a placement.
func (n *Node) replicated() (volumes []localVolume) {
	for _, pv := range n.cfg.Volumes() {
		if pv.Annotations[localvolume.AnnotationPlacement] != "" && volumebinding.LocalHost(pv) == n.cfg.Host {
			volumes = append(volumes, decodeVolume(pv))
		}
	}
	return volumes
}

// runSenders keeps one goroutine for each job.
func (n *Node) runSenders(ctx context.Context) error {
	var wg sync.WaitGroup
	running := map[string]*sender{}
	defer wg.Wait()
	for {
		var jobs map[string]job
		if volumes := n.replicated(); len(volumes) > 0 {
			jobs = plan(groupsOf(volumes, n.cfg.Pods()))
		}
		for key, s := range running {
			if _, wanted := jobs[key]; !wanted {
				s.cancel()
				delete(running, key)
			}
		}
		for key, j := range jobs {
			if s := running[key]; s != nil {
				s.setOptional(j.optional)
				continue
			}
			ctx, cancel := context.WithCancel(ctx)
			s := &sender{cancel: cancel, required: make(signal, 1)}
			s.setOptional(j.optional)
			running[key] = s
			wg.Go(func() { n.runJob(ctx, j, s) })
		}
		if err := n.replan.wait(ctx, 0); err != nil {
			return err
		}
	}
}
