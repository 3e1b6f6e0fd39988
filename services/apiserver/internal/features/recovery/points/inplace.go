package points

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/backuphook"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/volumebinding"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/restore"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// maxAttempts limits the transactions that store a request.
const maxAttempts = 5

// planReplacement checks and describes the part of an in-place restore that follows the copy.
func (j *job) planReplacement(ctx context.Context) error {
	c := j.present
	if err := j.authorizeReplacement(ctx); err != nil {
		return err
	}
	if p := activePart(j.view, c); p != nil {
		if replacementOf(j.view, c.Namespace, p.Claim.Name).Exchanged { // The copy may have the former data by now.
			return rejection("PVC %s is already being restored through PVC %s: wait for that restore", p.Claim.Name, p.Copy.Name)
		}
		return rejection("PVC %s is already being restored through PVC %s: wait for that restore, or delete PVC %[2]s to cancel it", p.Claim.Name, p.Copy.Name)
	}
	if err := checkReplaceable(j.view, c); err != nil {
		return rejection("%v", err)
	}
	j.effect("When that data is complete, it replaces the data of PVC %q. Until then, nothing else changes.", c.Name)
	j.describePods()
	j.warnOfAdmission(ctx)
	j.describeFormer(ctx)
	return nil
}

// authorizeReplacement requires what the same result takes with kubectl. The dry runs consult admission policies too.
func (j *job) authorizeReplacement(ctx context.Context) error {
	c := j.present
	for _, verb := range []string{"list", "delete"} {
		if err := j.Objects.Authorize(ctx, verb, j.target(pods, c.Namespace, "")); err != nil {
			return err
		}
	}
	targets := []objects.Target{j.target(claims, c.Namespace, c.Name)}
	for _, pod := range running(j.view, c) {
		if pod.DeletionTimestamp == nil {
			targets = append(targets, j.target(pods, c.Namespace, pod.Name))
		}
	}
	ctx = objects.WithWarnings(ctx, func(string) {}) // They would describe a deletion that does not happen.
	for _, target := range targets {
		if _, err := j.Objects.Transact(ctx, []objects.Change{{Target: target, Delete: &metav1.DeleteOptions{}}}, true); err != nil {
			return err
		}
	}
	return nil
}

func (j *job) describePods() {
	var others []string
	var emptyDir bool
	for _, pod := range running(j.view, j.present) {
		j.response.Pods = append(j.response.Pods, pod.Name)
		others = append(others, volumebinding.ClaimNames(pod)...)
		if backuphook.HasRestoreHook(pod) {
			j.warn("Pod " + pod.Name + " has a Velero restore hook, which Muster does not run. Run its command after the restore.")
		}
		emptyDir = emptyDir || slices.ContainsFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.EmptyDir != nil || v.Ephemeral != nil })
	}
	if len(j.response.GetPods()) == 0 {
		j.effect("No pod uses the PVC now. A pod that starts in the meantime is replaced.")
		return
	}
	j.effect("These pods stop, and new pods start with the restored data: %s.", strings.Join(j.response.GetPods(), ", "))
	if emptyDir {
		j.warn("The pods lose the files in their emptyDir and ephemeral volumes.")
	}
	slices.Sort(others)
	others = slices.DeleteFunc(slices.Compact(others), func(name string) bool { return name == j.present.Name || slices.Contains(j.together, name) })
	if len(others) > 0 {
		j.warn("The pods also use these PVCs, which are not restored: " + strings.Join(others, ", ") +
			". If the data must match, restore the application or the namespace.")
	}
}

// warnOfAdmission finds the policies that are newer than the pods. It only warns, because a quota may admit a pod as
// soon as its predecessor is gone.
func (j *job) warnOfAdmission(ctx context.Context) {
	target := j.target(pods, j.present.Namespace, "")
	if j.Objects.Authorize(ctx, "create", target) != nil {
		return
	}
	for _, pod := range running(j.view, j.present) {
		successor := restore.UnscheduledCopy(pod)
		successor.Name = ""
		successor.GenerateName = pod.Name + "-"
		successor.OwnerReferences = nil
		if _, err := j.Objects.Create(ctx, target, successor, true); err != nil {
			j.warn(fmt.Sprintf("Pod %s may not start again, because the cluster rejects such a pod now: %v", pod.Name, err))
			return
		}
	}
}

func (j *job) describeFormer(ctx context.Context) {
	pv := stored.BoundVolume(j.view, j.present)
	j.keepFormer = true // A PVC without a volume may still get one.
	if pv == nil {
		j.effect("PVC %q has no data now, so PVC %q is then removed.", j.present.Name, j.response.GetTarget())
		return
	}
	if !canKeep(j.view, pv) {
		j.response.ReplacedVolume = pv.Name
	}
	if p := localvolume.PlacementOf(pv); p.Standby != "" && !p.Optional {
		j.warn("The standby of PVC " + j.present.Name + " gets the restored data with its next update. A failover before then loses the restore.")
	}
	days := j.Trash.Retention(ctx, pv)
	if days == 0 || !goesToTrash(pv) {
		j.effect("The trash would not keep the replaced data, so that data stays in PVC %q until you delete that PVC.", j.response.GetTarget())
		return
	}
	j.keepFormer = false
	j.trashDays = days
	if localvolume.DataLost(pv) != "" {
		j.effect("The lost volume is removed with PVC %q. Any files that its node can still find go to the trash.", j.response.GetTarget())
		return
	}
	j.effect("The replaced data goes to the trash until %s, unless the node needs the disk space. "+
		"PVC %q is removed, or keeps that data if the disk is already too full for the trash.",
		time.Now().UTC().AddDate(0, 0, days).Format(time.DateOnly), j.response.GetTarget())
}

// goesToTrash reports whether a volume's own settings let the trash have its data. The data of a lost volume may survive
// only in a standby, which the trash would not keep.
func goesToTrash(pv *corev1.PersistentVolume) bool {
	kept := localvolume.TrashDays(pv.Annotations, localvolume.DefaultTrashDays) > 0
	onlyElsewhere := localvolume.DataLost(pv) != "" && localvolume.PlacementOf(pv).HasCopies()
	return kept && pv.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimDelete && !onlyElsewhere
}

// requestReplacement hands the restore over to the leader. It completes r with the jobs' parts.
func (s *Service) requestReplacement(ctx context.Context, jobs []*job, r *replacement) (err error) {
	for range maxAttempts { // The controllers are changing the PVCs.
		if err = s.storeReplacement(ctx, jobs, r); !errors.Is(err, errChanged) {
			break
		}
	}
	return err
}

func (s *Service) storeReplacement(ctx context.Context, jobs []*job, r *replacement) error {
	view, err := s.Replica.Read(ctx)
	if err != nil {
		return err
	}
	r.Namespace = jobs[0].present.Namespace
	r.Deadline = time.Now().Add(copyTimeout)
	r.revision = 0
	r.ID = cmp.Or(r.ID, newMomentID())
	r.Cluster = s.ClusterID
	var parts []part
	earlier := map[string]*replacement{}
	for _, j := range jobs {
		p, err := j.part(view)
		if err != nil {
			return err
		}
		parts = append(parts, p)
		if other := replacementOf(view, r.Namespace, p.Claim.Name); other != nil {
			earlier[other.Claim.Name] = other
		}
	}
	r.part, r.More = parts[0], parts[1:]
	return s.supersede(ctx, view, r, earlier)
}

// supersede stores r in place of the replacements that have ended, which are given by their keys.
func (s *Service) supersede(ctx context.Context, view state.View, r *replacement, earlier map[string]*replacement) error {
	next := newStep(view, r, time.Now())
	var deletions []*storev1.Operation
	for key, other := range earlier {
		if other.Failure == "" && other.Ended.IsZero() {
			return errors.New("another restore has begun")
		}
		ending := newStep(view, other, next.now)
		ending.writes = next.writes
		ending.startWorkloads(func(_ redeploy, w workload) bool {
			_, staysStopped := stoppedBy([]*replacement{r}, w)
			return !staysStopped
		})
		ending.clearInformation()
		if key == r.Claim.Name {
			r.revision = other.revision
		} else {
			deletions = append(deletions, other.operation(storev1.Action_ACTION_DELETE))
		}
	}
	next.inform(localvolume.Restoring{Waiting: "The data is being copied."}) // These writes also exclude a concurrent request.
	operations, err := next.operations()
	if err != nil {
		return err
	}
	return s.apply(ctx, append(operations, deletions...)...)
}

func (j *job) part(view state.View) (part, error) {
	c := j.present
	created := claimOf(view, c.Namespace, j.response.GetTarget())
	if created == nil {
		return part{}, errors.New("the new PVC was deleted")
	}
	p := part{Claim: ref{c.Name, c.UID}, Copy: ref{created.Name, created.UID}, KeepFormer: j.keepFormer, Disposable: j.disposable}
	if pv := stored.BoundVolume(view, c); pv != nil {
		p.Volume = pv.Name
		p.Epoch = localvolume.PlacementOf(pv).Epoch
	}
	return p, nil
}

// users returns the pods that use a PVC or will use it.
func users(view state.View, c *claim) (found []*corev1.Pod) {
	for pod := range stored.List[corev1.Pod](view, pods, c.Namespace) {
		if !podstate.Terminal(pod) && slices.Contains(volumebinding.ClaimNames(pod), c.Name) {
			found = append(found, pod)
		}
	}
	return found
}

// running returns the pods that may have mounted a PVC.
func running(view state.View, c *claim) []*corev1.Pod {
	return slices.DeleteFunc(users(view, c), func(pod *corev1.Pod) bool { return pod.Spec.NodeName == "" })
}

// checkReplaceable returns why a PVC cannot get another volume, or why its pods cannot be restarted.
func checkReplaceable(view state.View, c *claim) error {
	pv := stored.BoundVolume(view, c)
	switch owner := metav1.GetControllerOf(c); {
	case c.DeletionTimestamp != nil, pv != nil && pv.DeletionTimestamp != nil:
		return fmt.Errorf("PVC %s or its volume is being deleted: restore into a copy, or wait until the PVC is gone", c.Name)
	case !isLocal(view, c):
		return fmt.Errorf("PVC %s is not a local volume: restore into a copy", c.Name)
	case owner != nil && owner.Kind == "Pod":
		return fmt.Errorf("PVC %s is deleted with its pod: restore into a copy", c.Name)
	case pv != nil && dependsOnNode(view, pv) && usableHost(view, c) == "":
		return fmt.Errorf("node %s of PVC %s is cordoned or not ready, so its pods could not start again: "+
			"uncordon or start the node, move the volume, or delete the Node if it is lost", volumebinding.LocalHost(pv), c.Name)
	case awaitsData(c, pv):
		return fmt.Errorf("PVC %s is still waiting for other data: wait for that data, or delete the PVC", c.Name)
	}
	for _, pod := range running(view, c) {
		if err := checkRestartable(view, pod); err != nil {
			return err
		}
	}
	return nil
}

// dependsOnNode reports whether a volume's node still has the data, and so may have the other volumes of its pods.
func dependsOnNode(view state.View, pv *corev1.PersistentVolume) bool {
	return stored.NodeOf(view, volumebinding.LocalHost(pv)) != nil && localvolume.DataLost(pv) == ""
}

func checkRestartable(view state.View, pod *corev1.Pod) error {
	if pod.DeletionTimestamp != nil {
		return nil
	}
	if owner := metav1.GetControllerOf(pod); owner == nil || owner.Kind == "Job" {
		return fmt.Errorf("pod %s uses the PVC, and might not start again, because it belongs to a Job or has no controller: "+
			"stop the pod, or let it finish", pod.Name)
	}
	for _, name := range volumebinding.ClaimNames(pod) {
		if other := claimOf(view, pod.Namespace, name); other != nil && volumebinding.Holds(pod, other) {
			return fmt.Errorf("restarting pod %s would complete the deletion of PVC %s: see `muster status`", pod.Name, name)
		}
	}
	return nil
}

// isLocal reports whether a PVC has a local volume, or would get one.
func isLocal(view state.View, c *claim) bool {
	if pv := stored.BoundVolume(view, c); pv != nil {
		return volumebinding.LocalHost(pv) != ""
	}
	class := stored.Get[storagev1.StorageClass](view, "storageclasses.storage.k8s.io", "", volumebinding.ClaimClass(c))
	return class != nil && class.Provisioner == volumebinding.LocalProvisioner && volumebinding.LocalSupports(c, class) == nil
}

// awaitsData reports whether a PVC is to get data that it does not have yet. pv is its volume, or nil.
func awaitsData(c *claim, pv *corev1.PersistentVolume) bool {
	if pv == nil {
		return volumebinding.Restores(c) || (c.Spec.VolumeName == "" && c.Spec.DataSource != nil)
	}
	_, waiting := localvolume.SourceOf(pv)
	return waiting || !volumebinding.Bound(c)
}
