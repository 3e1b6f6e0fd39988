package restore

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rpc"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/plan"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/undo"
	"github.com/musterhq/muster/services/apiserver/internal/hostpaths"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
)

// namespace is one call that restores a namespace, or one PVC of it. Package plan makes its decisions.
type namespace struct {
	*Service
	// into is the namespace to restore into, and as is the new name of a single PVC.
	into, as string
	dryRun   bool
	send     func(*report) error

	saved plan.Restore
	// found is true if a backup has the namespace or the PVC. unread is why an older backup was not searched.
	found  bool
	unread error
	// taken has the times of the backups, by name, and data the volumes' data, by snapshot.
	taken map[string]time.Time
	data  map[string]claimData
	// owned has the paths that the original of a copy could write to, by the name of the backup.
	owned map[string][]hostpaths.OwnedPath
	// images is by the name of the backup.
	images map[string]savedImages
	// unknown lists the resources whose CRDs the cluster lacks.
	unknown []string

	// createdNamespace is true if this call has created the namespace.
	createdNamespace bool
	requested        []request
}

func (s *Service) newNamespace(r *volumev1.RestoreNamespaceRequest) *namespace {
	into := cmp.Or(r.GetTargetNamespace(), r.GetNamespace())
	renamesClaim := r.GetTargetClaim() != "" && r.GetTargetClaim() != r.GetClaim()
	return &namespace{
		Service: s,
		into:    into,
		as:      r.GetTargetClaim(),
		saved: plan.Restore{
			Namespace:    r.GetNamespace(),
			Claim:        r.GetClaim(),
			Copy:         into != r.GetNamespace() || renamesClaim,
			Chosen:       r.GetBackup() != "",
			KeepExisting: r.GetKeepExisting(),
		},
		taken: map[string]time.Time{},
		data:  map[string]claimData{},
		owned: map[string][]hostpaths.OwnedPath{},

		images: map[string]savedImages{},
	}
}

// plan compares the backups with the cluster.
func (n *namespace) plan(ctx context.Context) (plan.Plan, error) {
	view, err := n.replica.Read(ctx)
	if err != nil {
		return plan.Plan{}, status.Error(codes.Unavailable, err.Error())
	}
	n.saved.Awaited = map[string]string{}
	for claim := range stored.List[corev1.PersistentVolumeClaim](view, claims, n.into) {
		if r, ok := requestOf(view, string(claim.UID)); ok {
			n.saved.Awaited[claim.Name] = r.Data.Snapshot
		}
	}
	kind, _ := n.objects.Kinds().ByStoreResource(volumes) // Built-in kinds are always served.
	for e := range view.List(volumes, "") {
		pv, err := decode(kind, e)
		if err != nil {
			return plan.Plan{}, status.Errorf(codes.Internal, "read %s: %v", e.Key, err)
		}
		n.saved.Volumes = append(n.saved.Volumes, pv)
	}
	n.saved.MissingHostData = n.newHostCheck(ctx, view).missing
	p, err := plan.NewRestore(n.saved, undo.Present(ctx, n.objects))
	if errors.As(err, new(plan.Rejection)) {
		return p, status.Errorf(codes.FailedPrecondition, "nothing was changed: %v", err)
	}
	if err != nil {
		return p, rpc.Refused(err)
	}
	return p, nil
}

// restore performs the plan as the caller. It stops before the workloads if a PVC cannot be created, because a
// StatefulSet would create an empty one.
func (n *namespace) restore(ctx context.Context) error {
	ctx = objects.WithManager(ctx, manager)
	p, err := n.plan(ctx)
	if err != nil {
		return err
	}
	if err := n.protectOriginal(ctx, &p); err != nil {
		return err
	}
	if err := n.reportSource(); err != nil {
		return err
	}
	if err := n.restoreImages(ctx, p); err != nil {
		return err
	}
	if err := n.performPlan(ctx, p); err != nil {
		return err
	}
	if n.dryRun {
		return nil
	}
	return n.returnToOwners(ctx, slices.Concat(p.Kept, p.Steps))
}

// performPlan performs and reports each step, and then reports the objects that have only notes.
func (n *namespace) performPlan(ctx context.Context, p plan.Plan) error {
	notes := map[plan.Key][]plan.Note{}
	for _, note := range p.Notes {
		notes[note.Key] = append(notes[note.Key], note)
	}
	for i, step := range slices.Concat(p.Kept, p.Steps) {
		key := plan.KeyOf(step.Object())
		state := created
		if i < len(p.Kept) {
			state = exists
		}
		out := reportOf(key, state, notes[key])
		delete(notes, key)
		if err := n.performStep(ctx, step, state == exists, out); err != nil {
			return err
		}
		if key.Namespace == "" && key.Kind != "Namespace" {
			continue // The PVC's report names its volume.
		}
		if err := n.send(out); err != nil {
			return err
		}
	}
	for _, note := range p.Notes {
		if about, ok := notes[note.Key]; ok {
			delete(notes, note.Key)
			if err := n.send(reportOf(note.Key, skipped, about)); err != nil {
				return err
			}
		}
	}
	return nil
}

// reportSource reports the backup, and what cannot be read from the backups.
func (n *namespace) reportSource() error {
	file := n.saved.Backups[n.saved.Base()].Name
	if n.saved.Claim != "" {
		file = n.saved.ClaimBackup()
	}
	source := &report{Subject: file, State: selected, Taken: timestamppb.New(n.taken[file])}
	if n.unread != nil {
		source.Message = "an older backup was not searched: " + oneLine(n.unread)
	}
	if err := n.send(source); err != nil {
		return err
	}
	for _, resource := range slices.Compact(slices.Sorted(slices.Values(n.unknown))) {
		out := &report{Subject: resource, State: failed, Message: "the cluster lacks this CRD: install it, and restore again"}
		if err := n.send(out); err != nil {
			return err
		}
	}
	return nil
}

// performStep performs a step, and adds the result to its report. An error ends the restore.
func (n *namespace) performStep(ctx context.Context, step plan.Step, kept bool, out *report) (err error) {
	if step.Data != nil {
		out.Taken = timestamppb.New(step.Data.Taken)
		out.TotalBytes = step.Data.Size
	}
	essential := true
	switch {
	case n.dryRun, kept && step.Data == nil:
	case kept:
		err = n.requestData(ctx, step.Before.GetName(), step.Data.Snapshot)
	case step.Action == plan.Update:
		err = n.update(ctx, step)
	default:
		essential, err = n.restoreObject(ctx, step, out)
	}
	switch {
	case err == nil:
	case essential:
		return status.Errorf(codes.FailedPrecondition,
			"restore %s: %v; no workload was restored: fix the cause, and restore again", out.GetSubject(), err)
	case apierrors.IsAlreadyExists(err):
		out.State = exists
	default:
		out.State = failed
		out.Message = oneLine(err)
	}
	return nil
}

// reportOf returns an object's report, which has the given state unless a note says that something is missing.
func reportOf(key plan.Key, state volumev1.RestoreNamespaceResponse_State, notes []plan.Note) *report {
	out := &report{Subject: subject(key), State: state}
	var sentences []string
	for _, note := range notes {
		sentences = append(sentences, note.Message)
		if note.Missing && !note.Harmless {
			out.State = failed
		}
		if note.Skipped != nil {
			manifest, _ := note.Skipped.MarshalJSON() // The object was decoded from JSON.
			out.Manifest = string(manifest)
		}
	}
	out.Message = strings.Join(sentences, " ")
	return out
}

func subject(key plan.Key) string { return schema.ParseGroupKind(key.Kind).Kind + "/" + key.Name }
