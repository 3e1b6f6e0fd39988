package restore

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/apiserver/backup"
)

const (
	pollInterval = time.Second
	// quietPolls is how often in a row everything must be back. Controllers create some pods only after others are Ready.
	quietPolls = 3
	// reportEvery is how often an unchanged wait is shown.
	reportEvery = 30 * time.Second
)

// observation is the state of the restored cluster.
type observation struct {
	pods    []*corev1.Pod
	claims  []*corev1.PersistentVolumeClaim
	volumes []*corev1.PersistentVolume
	// events are those of the restores of volumes, ordered by PVC and time.
	events []*corev1.Event
}

// progress is what has not come back yet.
type progress struct {
	// waiting names the PVCs and the pods that are due, and idle the volumes that no pod uses.
	waiting, idle []string
	// transferring is true while a volume receives its data, which may take hours.
	transferring bool
}

// await waits for the volumes that pods use, and for the pods. It returns the volumes that no pod uses.
func (r *Restore) await(ctx context.Context, client *sdk.Client) (idle []string, err error) {
	var shown time.Time
	advanced := time.Now()
	fewest, last := -1, -1
	for quiet := 0; ; {
		seen, err := r.observePatiently(ctx, client)
		if err != nil {
			return nil, err
		}
		now := r.assess(seen)
		quiet++
		if len(now.waiting) > 0 {
			quiet = 0
		}
		if quiet == quietPolls {
			return now.idle, nil
		}
		if now.transferring || fewest < 0 || len(now.waiting) < fewest {
			advanced = time.Now()
			fewest = len(now.waiting)
		}
		if quiet == 0 && time.Since(advanced) > r.Timeout {
			return nil, fmt.Errorf("the cluster is running, but %s did not come back within %s: `muster status` shows why", list(now.waiting), r.Timeout)
		}
		if quiet == 0 && (len(now.waiting) != last || time.Since(shown) > reportEvery) {
			r.say("waiting for %s", list(now.waiting))
			shown = time.Now()
			last = len(now.waiting)
		}
		if !wait.Sleep(ctx, pollInterval) {
			return nil, context.Cause(ctx)
		}
	}
}

// observePatiently outlasts a change of the leader, which a server that is busy with transfers may cause.
func (r *Restore) observePatiently(ctx context.Context, client *sdk.Client) (observation, error) {
	giveUp := time.Now().Add(r.Timeout)
	for {
		seen, err := observe(ctx, client)
		if !sdk.IsRetryable(err) || time.Now().After(giveUp) || !wait.Sleep(ctx, pollInterval) {
			return seen, err
		}
	}
}

func observe(ctx context.Context, client *sdk.Client) (o observation, err error) {
	o.pods, err = listAll[*corev1.Pod](ctx, client, sdk.ListOptions{})
	if err == nil {
		o.claims, err = listAll[*corev1.PersistentVolumeClaim](ctx, client, sdk.ListOptions{})
	}
	if err == nil {
		o.volumes, err = listAll[*corev1.PersistentVolume](ctx, client, sdk.ListOptions{})
	}
	if err == nil {
		o.events, err = listAll[*corev1.Event](ctx, client, sdk.ListOptions{FieldSelector: "source=restore"})
	}
	return o, err
}

func listAll[T sdk.AnyObject](ctx context.Context, client *sdk.Client, options sdk.ListOptions) (all []T, err error) {
	for object, err := range sdk.All[T](ctx, client, options) {
		if err != nil {
			return nil, fmt.Errorf("follow the restore: %w", err)
		}
		all = append(all, object)
	}
	return all, nil
}

// assess compares the cluster with the backup. Nothing is due that the backup cannot bring back.
func (r *Restore) assess(o observation) (p progress) {
	var due []*corev1.Pod
	broken := r.brokenWorkloads()
	for _, pod := range o.pods {
		lacksData := slices.ContainsFunc(r.missing, func(v backup.Volume) bool { return uses(pod, v.Namespace, v.Claim) })
		if podstate.Active(pod) && !lacksData && !broken[workloadOf(pod)] {
			due = append(due, pod)
		}
	}
	for _, claim := range o.claims {
		title := backup.Volume{Namespace: claim.Namespace, Claim: claim.Name}.Title()
		isMissing := slices.ContainsFunc(r.missing, func(v backup.Volume) bool { return v.Title() == title })
		if isMissing || !volumebinding.Restores(claim) {
			continue
		}
		if !slices.ContainsFunc(due, func(pod *corev1.Pod) bool { return uses(pod, claim.Namespace, claim.Name) }) {
			p.idle = append(p.idle, title)
			continue
		}
		p.waiting = append(p.waiting, title)
		p.transferring = p.transferring || (claim.Spec.VolumeName != "" && !o.isStuck(claim))
	}
	for _, pv := range o.volumes {
		if source, _ := localvolume.SourceOf(pv); source.Backup && pv.Status.Phase != corev1.VolumeBound {
			p.idle = append(p.idle, "PersistentVolume "+pv.Name)
		}
	}
	for _, pod := range due {
		if !isBack(pod) {
			p.waiting = append(p.waiting, "pod "+pod.Namespace+"/"+pod.Name)
		}
	}
	return p
}

// isStuck reports whether the restore of a PVC has failed, or waits for something other than its turn. A failure is
// reported only once, however often it is retried.
func (o observation) isStuck(claim *corev1.PersistentVolumeClaim) bool {
	var latest string
	for _, event := range o.events {
		if event.InvolvedObject.UID != claim.UID {
			continue
		}
		if event.Type == corev1.EventTypeWarning {
			return true
		}
		latest = event.Reason
	}
	return latest == "RestoreWaiting"
}

func uses(pod *corev1.Pod, namespace, claim string) bool {
	return pod.Namespace == namespace && slices.Contains(volumebinding.ClaimNames(pod), claim)
}

// isBack accepts a Job's pod that runs, because it need not become Ready.
func isBack(pod *corev1.Pod) bool {
	runsOnce := pod.Spec.RestartPolicy != corev1.RestartPolicyAlways && pod.Status.Phase == corev1.PodRunning
	return podstate.Ready(pod) || podstate.Asleep(pod) || runsOnce
}

// brokenWorkloads returns the workloads that had pods in the backup, of which none worked.
func (r *Restore) brokenWorkloads() map[string]bool {
	broken := map[string]bool{}
	if r.contents.Restoring { // Its pods had no chance yet.
		return broken
	}
	for _, pod := range r.contents.Pods {
		if !podstate.Active(pod) {
			continue
		}
		wasBroken, seen := broken[workloadOf(pod)]
		broken[workloadOf(pod)] = !isBack(pod) && (wasBroken || !seen)
	}
	return broken
}

// workloadOf identifies a pod's controller, or the pod if it has none.
func workloadOf(pod *corev1.Pod) string {
	if owner := metav1.GetControllerOfNoCopy(pod); owner != nil {
		return string(owner.UID)
	}
	return pod.Namespace + "/" + pod.Name
}
