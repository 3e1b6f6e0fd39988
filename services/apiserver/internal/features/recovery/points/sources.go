package points

import (
	"cmp"
	"context"
	"encoding/json"
	"strings"

	snapshotv1 "github.com/kubernetes-csi/external-snapshotter/client/v8/apis/volumesnapshot/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
)

const (
	snapshotKind     = "VolumeSnapshot"
	earlierNamespace = "The data is from an earlier namespace with the same name. The users of the present namespace get access to the data."
)

// creation is a PVC that gets a point's data, and the function that creates the PVC.
type creation struct {
	claim *claim
	start func(context.Context) error
}

// resolve finds the request's point.
func (j *job) resolve(ctx context.Context) (creation, error) {
	prefix, name, _ := strings.Cut(j.request.GetPoint(), "/")
	source, known := map[string]recoveryv1.Source{"snapshot": fromSnapshot, "backup": fromBackup, "trash": fromTrash, "pvc": fromCopy}[prefix]
	if !known || name == "" {
		return creation{}, j.unknownPoint()
	}
	if why := j.denial(ctx, source, j.request.GetNamespace()); why != "" {
		return creation{}, status.Error(codes.PermissionDenied, why)
	}
	switch source {
	case fromSnapshot:
		return j.resolveSnapshot(ctx, name)
	case fromBackup:
		return j.resolveBackup(ctx, name)
	case fromCopy:
		return j.resolveCopy(name)
	default:
		return j.resolveTrash(ctx, name)
	}
}

func (j *job) unknownPoint() error {
	return status.Errorf(codes.NotFound, "PVC %s has no such restore point: `muster restore pvc/%[1]s --list` lists them", j.request.GetClaim())
}

func (s *Service) snapshotTarget(namespace, name string) (_ objects.Target, served bool) {
	kind, served := s.Objects.Kinds().ByKind(snapshotv1.SchemeGroupVersion.WithKind(snapshotKind))
	return objects.Target{Kind: kind, Namespace: namespace, Name: name}, served
}

func (s *Service) decodeSnapshot(item objects.Stored) (*snapshotv1.VolumeSnapshot, error) {
	text, err := s.Objects.JSON(item)
	if err != nil {
		return nil, err
	}
	snapshot := &snapshotv1.VolumeSnapshot{}
	return snapshot, json.Unmarshal(text, snapshot)
}

// resolveSnapshot needs no permission on the snapshot, like a PVC's dataSource.
func (j *job) resolveSnapshot(ctx context.Context, name string) (creation, error) {
	target, served := j.snapshotTarget(j.request.GetNamespace(), name)
	if !served {
		return creation{}, j.unknownPoint()
	}
	item, err := j.Objects.Read(ctx, target)
	if err != nil {
		return creation{}, err
	}
	snapshot, err := j.decodeSnapshot(item)
	if err != nil {
		return creation{}, err
	}
	switch p := snapshotPoint(snapshot); {
	case p.GetClaim() != j.request.GetClaim():
		return creation{}, j.unknownPoint()
	case p.GetUnavailable() != "":
		return creation{}, rejection("%s", p.GetUnavailable())
	}
	c := claimFromSnapshot(snapshot, j.response.GetTarget(), j.present)
	if j.present == nil {
		j.warn("A snapshot does not record the settings of its PVC, so the new PVC gets the default StorageClass and ReadWriteOnce. " +
			"If your application specifies other settings, deploy it first, and restore in place.")
	}
	j.effect("PVC %q is created with the data of the snapshot.", c.Name)
	return creation{c, func(ctx context.Context) error { return j.create(ctx, claims, c) }}, nil
}

// claimFromSnapshot returns a PVC for a ready snapshot. It resembles the PVC like, unless that is nil.
func claimFromSnapshot(snapshot *snapshotv1.VolumeSnapshot, name string, like *claim) *claim {
	c := &claim{Namespace: snapshot.Namespace, Name: name}
	c.Spec.DataSource = &corev1.TypedLocalObjectReference{APIGroup: new(volumebinding.SnapshotGroup), Kind: snapshotKind, Name: snapshot.Name}
	c.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}
	if like != nil {
		c.Spec.AccessModes = like.Spec.AccessModes
		c.Spec.VolumeMode = like.Spec.VolumeMode
		c.Spec.Resources = like.Spec.Resources
		if class := volumebinding.ClaimClass(like); class != "" {
			c.Spec.StorageClassName = &class
		}
	}
	if size := snapshot.Status.RestoreSize; size != nil && size.Cmp(*c.Spec.Resources.Requests.Storage()) > 0 {
		c.Spec.Resources.Requests = corev1.ResourceList{corev1.ResourceStorage: *size}
	}
	return c
}

func (j *job) resolveBackup(ctx context.Context, file string) (creation, error) {
	prepared, err := j.Backups.PrepareClaim(ctx, file, j.request.GetNamespace(), j.request.GetClaim(), j.response.GetTarget())
	if err != nil {
		return creation{}, err
	}
	if j.namespace != nil && j.namespace.UID != prepared.NamespaceUID {
		j.warn(earlierNamespace)
	}
	c := prepared.Claim
	if c.Name == j.request.GetClaim() { // The scheduler knows which node suits the PVC's pod.
		j.effect("PVC %q is created, and gets the data of the backup before its first pod starts.", c.Name)
	} else {
		j.effect("PVC %q is created with the data of the backup.", c.Name)
		var host string
		if j.request.GetInPlace() {
			host = podsHost(j.view, j.present)
		}
		c.Annotations[localvolume.AnnotationProvisionOn] = cmp.Or(host, localvolume.AnyNode)
	}
	return creation{c, func(ctx context.Context) error {
		if err := j.create(ctx, claims, c); err != nil {
			return err
		}
		return prepared.Request(ctx)
	}}, nil
}

func (j *job) resolveTrash(ctx context.Context, name string) (creation, error) {
	node, id, _ := strings.Cut(name, "/")
	request := &trashv1.RestoreRequest{Node: node, Id: id, Namespace: j.request.GetNamespace(), Claim: j.response.GetTarget()}
	// A moment stays whole until it expires, unless its PVCs merely return.
	keep := j.together != nil && j.response.GetTarget() != j.request.GetClaim()
	preview, err := j.Trash.Preview(ctx, request, keep)
	if err != nil {
		return creation{}, err
	}
	entry, c := preview.Entry, preview.Claim
	j.disposable = j.disposable && preview.Copies
	if was := entry.GetClaim(); !j.anyEntry && (was.GetNamespace() != c.Namespace || was.GetName() != j.request.GetClaim()) {
		return creation{}, j.unknownPoint()
	}
	if entry.GetEarlierNamespace() {
		j.warn(earlierNamespace)
	}
	if entry.GetEmpty() {
		j.warn("PVC " + j.request.GetClaim() + " had no files at that time.")
	}
	if preview.Copies {
		j.effect("PVC %q is created with a copy of the data in the trash.", c.Name)
	} else {
		j.effect("The data moves from the trash into the new PVC %q.", c.Name)
	}
	return creation{c, func(ctx context.Context) error { return j.Trash.Begin(ctx, preview) }}, nil
}
