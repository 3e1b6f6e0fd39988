package volumeclient

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/sdk"
)

// addProblem appends a sentence to Problem.
func (v *Volume) addProblem(text string) {
	if v.Problem != "" {
		v.Problem += ". "
	}
	v.Problem += text
}

// describeDeletion reports a PVC or a PersistentVolume that was deleted, but still exists. Either may be nil.
func (v *Volume) describeDeletion(claim *corev1.PersistentVolumeClaim, pv *corev1.PersistentVolume) {
	switch {
	case claim != nil && claim.DeletionTimestamp != nil:
		owner := metav1.GetControllerOfNoCopy(claim)
		endsWithPod := owner != nil && owner.Kind == "Pod"
		explained := v.placement.Explains(localvolume.CauseDeletedClaim(claim.Name))
		if claim.Status.Phase == corev1.ClaimBound && !endsWithPod && !explained {
			v.addProblem(volumebinding.Held{Claim: claim, Volume: pv}.String())
		}
	case pv == nil || pv.DeletionTimestamp == nil:
		return
	case claim != nil:
		v.addProblem(fmt.Sprintf("PersistentVolume %s was deleted, and exists only while its PVC does. To keep it, follow %s",
			pv.Name, volumebinding.RescueGuide))
	}
	v.Status = "Terminating"
}

// addNodeFailures reports the volumes without a standby whose node is unavailable. The controller reports the others.
func (l *Listing) addNodeFailures(ctx context.Context, c *sdk.Client) {
	nodes, err := list[*corev1.Node](ctx, c, sdk.ListOptions{})
	if apierrors.IsForbidden(err) {
		return
	} else if err != nil {
		l.Notes = append(l.Notes, "Failed nodes are not shown: "+sdk.Reason(err))
		return
	}
	for _, v := range l.Volumes {
		if v.Node == "" || v.Standby.Node != "" || (v.Standby.State != none && v.Standby.State != missing) {
			continue
		}
		if node := access.HostOwner(v.Node, nodes); node == nil {
			v.addProblem("Node " + v.Node + " was deleted, and the volume has no standby. Rejoin the machine, or restore a backup")
		} else if !nodestate.Ready(node) {
			v.addProblem("Node " + v.Node + " is not Ready, and the volume has no standby")
		}
	}
}

// addReplicationFailures adds the failed updates that are newer than each standby's copy.
func (l *Listing) addReplicationFailures(ctx context.Context, c *sdk.Client, namespace string) {
	events, err := list[*corev1.Event](ctx, c, sdk.ListOptions{Namespace: namespace, FieldSelector: "reason=ReplicationFailed"})
	if err != nil {
		l.Notes = append(l.Notes, "Failed updates of standbys are not shown: "+sdk.Reason(err))
		return
	}
	byClaim := map[[2]string][]*corev1.Event{}
	for _, e := range events {
		key := [2]string{e.InvolvedObject.Namespace, e.InvolvedObject.Name}
		byClaim[key] = append(byClaim[key], e)
	}
	for _, v := range l.Volumes {
		if v.Status == dataLost || v.Standby.State == none || v.Standby.State == missing {
			continue
		}
		latest, message := v.Standby.Time, ""
		for _, e := range byClaim[[2]string{v.Namespace, v.PVC}] {
			findings, _ := finding.Attached(e)
			ofStandby := v.Standby.Node == "" || finding.First(findings).Args.Host == v.Standby.Node
			if at := lastSeen(e); at.After(latest) && ofStandby && e.InvolvedObject.UID == v.claimUID {
				latest, message = at, e.Message
			}
		}
		if message != "" {
			v.addProblem("ReplicationFailed: " + message)
		}
	}
}

// lastSeen has the resolution of a condition's time.
func lastSeen(e *corev1.Event) time.Time {
	switch {
	case e.Series != nil:
		return e.Series.LastObservedTime.Truncate(time.Second)
	case !e.LastTimestamp.IsZero():
		return e.LastTimestamp.Time
	}
	return e.EventTime.Truncate(time.Second)
}
