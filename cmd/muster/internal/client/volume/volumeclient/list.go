// Package volumeclient lists volumes with their protection, and requests and follows moves and promotions. The
// controller manager performs both; this package only writes the annotations that request them.
package volumeclient

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	"github.com/musterhq/muster/sdk"
)

// Listing is the output of `muster volume list`.
type Listing struct {
	Volumes []*Volume `json:"volumes"`
	// Notes say which information is missing, and why.
	Notes []string `json:"notes,omitempty"`
}

// Volume is a PVC with its PersistentVolume, or one of them alone. Unknown values are omitted.
type Volume struct {
	Namespace        string `json:"namespace,omitempty"`
	PVC              string `json:"pvc,omitempty"`
	PersistentVolume string `json:"persistentVolume,omitempty"`
	// Status is the phase, Moving, Promoting, WaitingForData, DataLost or Terminating.
	Status    string  `json:"status"`
	Node      string  `json:"node,omitempty"`
	MovingTo  string  `json:"movingTo,omitempty"`
	SizeBytes int64   `json:"sizeBytes"`
	UsedBytes *int64  `json:"usedBytes,omitempty"`
	Standby   Standby `json:"standby"`
	Backup    Backup  `json:"backup"`
	Problem   string  `json:"problem,omitempty"`

	claimUID  types.UID
	placement localvolume.Placement
}

// Standby describes a volume's standby copy.
type Standby struct {
	// State is None, Missing, Copying, Current or Stale. Without access to the PersistentVolume, it is
	// Replicated or Unknown.
	State string `json:"state"`
	Node  string `json:"node,omitempty"`
	// Time is when the volume last equalled the copy.
	Time time.Time `json:"time,omitzero"`
	// AutomaticFailover is true while the standby would be promoted without an administrator.
	AutomaticFailover bool `json:"automaticFailover,omitempty"`
}

// Backup describes a volume's last backup.
type Backup struct {
	// State is Protected, Pending, Failed, Excluded, Unprotected, None or Unknown.
	State  string    `json:"state"`
	Time   time.Time `json:"time,omitzero"`
	Reason string    `json:"reason,omitempty"`
}

const (
	none     = "None"
	unknown  = "Unknown"
	missing  = "Missing"
	dataLost = "DataLost"
)

// List returns the volumes of a namespace, or of all namespaces. Only permission to list PVCs is required.
// usage returns the used bytes by "NAMESPACE/NAME".
func List(ctx context.Context, c *sdk.Client, namespace string, usage func(context.Context, string) (map[string]int64, error)) (*Listing, error) {
	claims, err := list[*corev1.PersistentVolumeClaim](ctx, c, sdk.ListOptions{Namespace: namespace})
	if err != nil {
		return nil, fmt.Errorf("list PVCs: %w", err)
	}
	l := &Listing{Volumes: []*Volume{}}
	pvs, err := list[*corev1.PersistentVolume](ctx, c, sdk.ListOptions{})
	switch {
	case apierrors.IsForbidden(err):
		l.addClaims(ctx, c, namespace, claims)
	case err != nil:
		return nil, fmt.Errorf("list PersistentVolumes: %w", err)
	default:
		l.join(namespace, claims, pvs)
	}
	if len(l.Volumes) == 0 {
		return &Listing{Volumes: l.Volumes}, nil
	}
	slices.SortFunc(l.Volumes, func(a, b *Volume) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.PVC, b.PVC), cmp.Compare(a.PersistentVolume, b.PersistentVolume))
	})
	ctx, cancel := context.WithTimeout(ctx, grpccall.Timeout)
	defer cancel()
	l.addNodeFailures(ctx, c)
	l.addReplicationFailures(ctx, c, namespace)
	l.addBackups(ctx, c)
	used, err := usage(ctx, namespace)
	if err != nil {
		l.Notes = append(l.Notes, "Usage is not shown: "+err.Error())
	}
	for _, v := range l.Volumes {
		if bytes, ok := used[v.Namespace+"/"+v.PVC]; ok {
			v.UsedBytes = &bytes
		}
	}
	return l, nil
}

func list[T sdk.AnyObject](ctx context.Context, c *sdk.Client, options sdk.ListOptions) (all []T, err error) {
	for obj, err := range sdk.All[T](ctx, c, options) {
		if err != nil {
			return nil, err
		}
		all = append(all, obj)
	}
	return all, nil
}

func fromClaim(claim *corev1.PersistentVolumeClaim) *Volume {
	return &Volume{
		Namespace: claim.Namespace, PVC: claim.Name, PersistentVolume: claim.Spec.VolumeName, Status: string(claim.Status.Phase),
		SizeBytes: cmp.Or(volumebinding.Size(claim.Status.Capacity), volumebinding.Size(claim.Spec.Resources.Requests)),
		Standby:   Standby{State: none, Time: localvolume.StandbyTime(claim)}, Backup: Backup{State: none}, claimUID: claim.UID,
	}
}

// join adds the PVCs, and the PersistentVolumes without a PVC.
func (l *Listing) join(namespace string, claims []*corev1.PersistentVolumeClaim, pvs []*corev1.PersistentVolume) {
	bound := map[[3]string]*Volume{}
	byName := map[string]*corev1.PersistentVolume{}
	for _, pv := range pvs {
		byName[pv.Name] = pv
	}
	for _, claim := range claims {
		v := fromClaim(claim)
		l.Volumes, bound[[3]string{v.Namespace, v.PVC, v.PersistentVolume}] = append(l.Volumes, v), v
	}
	for _, pv := range pvs {
		ref := cmp.Or(pv.Spec.ClaimRef, &corev1.ObjectReference{})
		if namespace != "" && ref.Namespace != namespace {
			continue
		}
		v := bound[[3]string{ref.Namespace, ref.Name, pv.Name}]
		if v == nil {
			v = &Volume{Namespace: ref.Namespace, PersistentVolume: pv.Name, Status: string(pv.Status.Phase),
				SizeBytes: volumebinding.Size(pv.Spec.Capacity), Standby: Standby{State: none}, Backup: Backup{State: none}}
			l.Volumes = append(l.Volumes, v)
		}
		v.describe(pv)
		if v.PVC == "" {
			v.describeDeletion(nil, pv)
		}
	}
	for i, claim := range claims {
		l.Volumes[i].describeDeletion(claim, byName[claim.Spec.VolumeName])
	}
}

func (v *Volume) describe(pv *corev1.PersistentVolume) {
	v.Node = volumebinding.LocalHost(pv)
	if v.Node == "" {
		return
	}
	placement, policy := localvolume.PlacementOf(pv), localvolume.PolicyOf(pv.Annotations)
	v.placement = placement
	v.Problem = placement.Problem
	lost := localvolume.DataLost(pv)
	if lost != "" && !placement.Explains(localvolume.CauseDataLost(pv.Name)) {
		v.addProblem(fmt.Sprintf("Node %s has lost the data: %s. %s", v.Node, lost, localvolume.LossAdvice(pv)))
	}
	switch _, filling := localvolume.SourceOf(pv); {
	case filling:
		v.Status = "WaitingForData"
	case pv.Annotations[localvolume.AnnotationPromote] != "", lost != "" && placement.Move != nil:
		v.Status = "Promoting"
	case lost != "":
		v.Status = dataLost
	case placement.Move != nil:
		v.Status, v.MovingTo = "Moving", placement.Move.To
	case pv.Annotations[localvolume.AnnotationMoveTo] != "":
		v.Status = "Moving"
	}
	s := &v.Standby
	s.Node, s.AutomaticFailover = placement.Standby, placement.Armed && !localvolume.Disarmed(pv)
	switch {
	case s.Node == "":
		s.Time = (time.Time{})
		if policy.Standby {
			s.State = missing
		}
	case v.PVC == "": // Only a PVC has the time of the copy.
		s.State = unknown
	case s.Time.IsZero() && lost != "":
		s.State = missing
	case s.Time.IsZero():
		s.State = "Copying"
	case time.Since(s.Time) > localvolume.StaleAfter(pv.Annotations):
		s.State = "Stale"
	default:
		s.State = "Current"
	}
}

// addClaims adds what PVCs and pods show without their PersistentVolumes.
func (l *Listing) addClaims(ctx context.Context, c *sdk.Client, namespace string, claims []*corev1.PersistentVolumeClaim) {
	l.Notes = append(l.Notes, "You cannot list PersistentVolumes, so NODE is the node of a running pod, and a standby is shown only when it has a complete copy.")
	nodes := map[[2]string]string{}
	pods, _ := list[*corev1.Pod](ctx, c, sdk.ListOptions{Namespace: namespace, FieldSelector: "status.phase=Running"}) // The nodes are optional.
	for _, pod := range pods {
		for _, v := range pod.Spec.Volumes {
			if v.PersistentVolumeClaim != nil {
				nodes[[2]string{pod.Namespace, v.PersistentVolumeClaim.ClaimName}] = pod.Spec.NodeName
			}
		}
	}
	for _, claim := range claims {
		v := fromClaim(claim)
		v.Node, v.Standby.State = nodes[[2]string{v.Namespace, v.PVC}], unknown
		if !v.Standby.Time.IsZero() {
			v.Standby.State = "Replicated"
		}
		v.describeDeletion(claim, nil)
		l.Volumes = append(l.Volumes, v)
	}
}

func (l *Listing) addBackups(ctx context.Context, c *sdk.Client) {
	var response *backupv1.GetStatusResponse
	err := grpccall.Retry(ctx, func() (err error) {
		response, err = backupv1.NewBackupServiceClient(c.Conn()).GetStatus(ctx, &backupv1.GetStatusRequest{Volumes: true})
		return err
	})
	switch {
	case status.Code(err) == codes.PermissionDenied:
		l.Notes = append(l.Notes, "Only administrators can see the backups.")
	case err != nil:
		l.Notes = append(l.Notes, grpccall.Wrap("Backups are not shown", err).Error())
	}
	known := map[string]Backup{}
	for _, b := range response.GetVolumes() {
		state := strings.TrimPrefix(b.GetState().String(), "VOLUME_STATE_")
		backup := Backup{State: state[:1] + strings.ToLower(state[1:]), Reason: b.GetReason()}
		if b.GetTaken() != nil {
			backup.Time = b.GetTaken().AsTime()
		}
		// A PVC that waits for a restore may have no PersistentVolume.
		known[cmp.Or(b.GetName(), b.GetNamespace()+"/"+b.GetClaim())] = backup
	}
	for _, v := range l.Volumes {
		if backup, ok := known[v.Namespace+"/"+v.PVC]; ok {
			v.Backup = backup
		} else if v.PersistentVolume != "" {
			v.Backup = cmp.Or(known[v.PersistentVolume], Backup{State: unknown})
		}
	}
}
