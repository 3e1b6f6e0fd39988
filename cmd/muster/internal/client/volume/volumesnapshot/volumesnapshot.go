// Package volumesnapshot creates the VolumeSnapshots of a pod or a PVC together, and waits for them.
package volumesnapshot

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	snapshotv1 "github.com/kubernetes-csi/external-snapshotter/client/v8/apis/volumesnapshot/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
)

const (
	// pollInterval is how often Wait reads an unfinished snapshot.
	pollInterval = 250 * time.Millisecond
	// graceTime is how long Wait tolerates the error of an unbound snapshot, whose class may be about to appear.
	graceTime = 3 * time.Second
)

// ErrNoCRDs means that the cluster does not serve VolumeSnapshots.
var ErrNoCRDs = errors.New("the VolumeSnapshot CRDs are not installed: an administrator must run `muster volume snapshot-api`")

// Target is a pod or a PVC. One of the two names is set.
type Target struct{ Namespace, Pod, Claim string }

// ParseTarget parses POD, pod/NAME or pvc/NAME.
func ParseTarget(arg string) (Target, error) {
	kind, name, qualified := strings.Cut(arg, "/")
	if !qualified {
		kind, name = "pod", arg
	}
	kind = strings.TrimSuffix(strings.ToLower(kind), "s")
	switch {
	case name == "":
	case kind == "pod" || kind == "po":
		return Target{Pod: name}, nil
	case kind == "pvc" || kind == "persistentvolumeclaim":
		return Target{Claim: name}, nil
	}
	return Target{}, fmt.Errorf("expected POD or pvc/NAME, got %q", arg)
}

// Claims returns the target's PVCs to take snapshots of, and a note for each PVC that is skipped. It needs only
// permissions in the namespace.
func Claims(ctx context.Context, client *sdk.Client, t Target) (names, notes []string, err error) {
	all := []string{t.Claim}
	if t.Pod != "" {
		pod, err := sdk.Get[*corev1.Pod](ctx, client, t.Namespace, t.Pod)
		if err != nil {
			return nil, nil, err
		}
		all = slices.Compact(slices.Sorted(slices.Values(volumebinding.ClaimNames(pod))))
	}
	for _, name := range all {
		claim, err := sdk.Get[*corev1.PersistentVolumeClaim](ctx, client, t.Namespace, name)
		switch {
		case err != nil:
			return nil, nil, err
		case !volumebinding.Bound(claim):
			return nil, nil, fmt.Errorf("PersistentVolumeClaim %q is not bound, so it has no data yet", name)
		case t.Pod != "" && !isLocal(ctx, client, claim):
			notes = append(notes, fmt.Sprintf("PersistentVolumeClaim %q is skipped: it does not have a local volume", name))
		default:
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return nil, notes, fmt.Errorf("pod %q has no local volumes", t.Pod)
	}
	return names, notes, nil
}

// isLocal falls back on the PVC's provisioner if the user may not read PersistentVolumes.
func isLocal(ctx context.Context, client *sdk.Client, claim *corev1.PersistentVolumeClaim) bool {
	if volume, err := sdk.Get[*corev1.PersistentVolume](ctx, client, "", claim.Spec.VolumeName); err == nil {
		return volumebinding.LocalHost(volume) != ""
	}
	return claim.Annotations[volumebinding.AnnotationProvisioner] == volumebinding.LocalProvisioner
}

// Create creates a VolumeSnapshot named CLAIM-SET for each PVC, in one transaction. class may be empty.
func Create(ctx context.Context, client *sdk.Client, namespace string, claims []string, set, class string) ([]*snapshotv1.VolumeSnapshot, error) {
	scheme := runtime.NewScheme()
	utilruntime.Must(snapshotv1.AddToScheme(scheme))
	sdk.RegisterTypes(scheme)
	var tx sdk.Transaction
	var snapshots []*snapshotv1.VolumeSnapshot
	for _, claim := range claims {
		s := &snapshotv1.VolumeSnapshot{
			Namespace: namespace, Name: claim + "-" + set, Labels: map[string]string{volumebinding.LabelSnapshotSet: set}}
		s.Spec.Source.PersistentVolumeClaimName = &claim
		if class != "" {
			s.Spec.VolumeSnapshotClassName = &class
		}
		tx.Create(s)
		snapshots = append(snapshots, s)
	}
	_, err := tx.Commit(ctx, client)
	switch {
	case sdk.IsNotServed(err):
		return nil, ErrNoCRDs
	case err != nil:
		return nil, errors.New(sdk.Reason(err))
	}
	return snapshots, nil
}

// Wait replaces each snapshot with its current state until all are ready, or until one has failed.
func Wait(ctx context.Context, client *sdk.Client, snapshots []*snapshotv1.VolumeSnapshot) error {
	began := time.Now()
	for i := 0; i < len(snapshots); {
		s, err := sdk.Get[*snapshotv1.VolumeSnapshot](ctx, client, snapshots[i].Namespace, snapshots[i].Name)
		if err != nil {
			return err
		}
		snapshots[i] = s
		switch status := ptr.Deref(s.Status, snapshotv1.VolumeSnapshotStatus{}); {
		case ptr.Deref(status.ReadyToUse, false):
			i++
			continue
		case status.Error != nil && (status.BoundVolumeSnapshotContentName != nil || time.Since(began) > graceTime):
			return fmt.Errorf("VolumeSnapshot %q failed: %s", s.Name, ptr.Deref(status.Error.Message, "unknown error"))
		}
		if !wait.Sleep(ctx, pollInterval) {
			return ctx.Err()
		}
	}
	return nil
}
