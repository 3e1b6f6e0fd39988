package points

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	snapshotv1 "github.com/kubernetes-csi/external-snapshotter/client/v8/apis/volumesnapshot/v1"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/security/access"
	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rpc"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/appdata"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/restore"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	fromSnapshot = recoveryv1.Source_SOURCE_SNAPSHOT
	fromBackup   = recoveryv1.Source_SOURCE_BACKUP
	fromTrash    = recoveryv1.Source_SOURCE_TRASH
	fromCopy     = recoveryv1.Source_SOURCE_COPY

	deletionOccasion    = recoveryv1.Occasion_OCCASION_DELETION
	replacementOccasion = recoveryv1.Occasion_OCCASION_REPLACEMENT
	otherOccasion       = recoveryv1.Occasion_OCCASION_OTHER

	denied     = recoveryv1.Cause_CAUSE_DENIED
	unreadable = recoveryv1.Cause_CAUSE_FAILED

	// backupsTimeout keeps a destination that does not respond from hiding the other sources.
	backupsTimeout = 15 * time.Second
)

// point is a restore point with what assigns it to a moment and to a target.
type point struct {
	*recoveryv1.Point
	occasion recoveryv1.Occasion
	// set is shared by the points that were taken together, or is empty. title then describes the set.
	set, title string
	// moment is what the node or a restore has recorded about such a set, or nil.
	moment *trashv1.Moment
	// application is the name of the application that had the PVC, or is empty.
	application string
	// claimUID is the UID of the PVC whose data is in the trash, or is empty.
	claimUID string
	// content is the same for backups of the same data.
	content      string
	inconsistent bool
	// unpaused is restore.SavedClaim.Unpaused.
	unpaused bool
}

// listing collects the restore points that a caller may see.
type listing struct {
	*Service
	view    state.View
	request *recoveryv1.ListPointsRequest
	// points are ordered newest first.
	points []point
	gaps   []*recoveryv1.Gap
	// lacksTrash is true if a node's trash could not be read.
	lacksTrash bool
}

// ListPoints implements RecoveryService.
func (s *Service) ListPoints(ctx context.Context, r *recoveryv1.ListPointsRequest) (*recoveryv1.ListPointsResponse, error) {
	view, err := s.readAudited(ctx, recoveryv1.RecoveryService_ListPoints_FullMethodName, "list", r.GetNamespace(), "")
	if err != nil {
		return nil, rpc.Refused(err)
	}
	l := s.list(ctx, view, r)
	response := &recoveryv1.ListPointsResponse{Gaps: l.gaps}
	seen := map[string]bool{}
	for _, p := range l.points {
		if p.content == "" || !seen[p.content] {
			response.Points = append(response.Points, p.Point)
		}
		seen[p.content] = true
	}
	return response, nil
}

func (s *Service) list(ctx context.Context, view state.View, r *recoveryv1.ListPointsRequest) *listing {
	l := &listing{Service: s, view: view, request: r}
	l.addSnapshots(ctx)
	l.addBackups(ctx)
	l.addTrash(ctx)
	l.addCopies(ctx)
	slices.SortStableFunc(l.points, func(a, b point) int { return b.GetTime().AsTime().Compare(a.GetTime().AsTime()) })
	return l
}

// add adds a point if the request selects it.
func (l *listing) add(ctx context.Context, p point) {
	switch r := l.request; {
	case p.GetClaim() == "":
	case r.GetNamespace() != "" && r.GetNamespace() != p.GetNamespace():
	case r.GetClaim() != "" && r.GetClaim() != p.GetClaim():
	case r.GetDeleted() && claimOf(l.view, p.GetNamespace(), p.GetClaim()) != nil:
	default:
		p.Denied = l.denial(ctx, p.GetSource(), p.GetNamespace())
		l.points = append(l.points, p)
	}
}

func (l *listing) gap(source recoveryv1.Source, cause recoveryv1.Cause, message string) {
	l.gaps = append(l.gaps, &recoveryv1.Gap{Source: source, Cause: cause, Message: message})
}

// denial returns why the caller may not restore from a source, or "".
func (s *Service) denial(ctx context.Context, source recoveryv1.Source, namespace string) string {
	if source == fromBackup && !s.isAdministrator(ctx) {
		return "Only administrators can restore backups."
	}
	needed := []string{claims}
	if source == fromTrash {
		needed = append(needed, pods)
	}
	for _, resource := range needed {
		if s.Objects.Authorize(ctx, "create", s.target(resource, namespace, "")) != nil {
			return fmt.Sprintf("You need permission to create %s in the namespace %s.", resource, namespace)
		}
	}
	return ""
}

func (s *Service) isAdministrator(ctx context.Context) bool {
	user, _ := access.UserFrom(ctx)
	return s.IsClusterAdmin(user)
}

func (l *listing) addSnapshots(ctx context.Context) {
	target, served := l.snapshotTarget(l.request.GetNamespace(), "")
	if !served { // The first snapshot installs the CRDs.
		return
	}
	page, err := l.Objects.List(ctx, target, objects.ListOptions{})
	if apierrors.IsForbidden(err) {
		l.gap(fromSnapshot, denied, "Snapshots are hidden: you need permission to list volumesnapshots.")
		return
	}
	for _, item := range page.Items {
		snapshot, decodeErr := l.decodeSnapshot(item)
		if decodeErr != nil {
			err = decodeErr
			continue
		}
		p := point{Point: snapshotPoint(snapshot), occasion: recoveryv1.Occasion_OCCASION_SNAPSHOT}
		if set := snapshot.Labels[volumebinding.LabelSnapshotSet]; set != "" {
			p.set = "snapshots/" + set
			p.title = "Snapshot " + set
		}
		l.add(ctx, p)
	}
	if err != nil {
		l.gap(fromSnapshot, unreadable, "Snapshots may be missing: "+err.Error())
	}
}

func snapshotPoint(s *snapshotv1.VolumeSnapshot) *recoveryv1.Point {
	observed := ptr.Deref(s.Status, snapshotv1.VolumeSnapshotStatus{})
	p := &recoveryv1.Point{
		Id: "snapshot/" + s.Name, Source: fromSnapshot, Description: "VolumeSnapshot " + s.Name,
		Namespace: s.Namespace, Claim: ptr.Deref(s.Spec.Source.PersistentVolumeClaimName, ""),
		Time: timestamppb.New(ptr.Deref(observed.CreationTime, s.CreationTimestamp).Time),
	}
	switch {
	case s.DeletionTimestamp != nil:
		p.Unavailable = "The snapshot is being deleted."
	case ptr.Deref(observed.ReadyToUse, false):
	case observed.Error != nil:
		p.Unavailable = "The snapshot has failed: " + ptr.Deref(observed.Error.Message, "see its events")
	default:
		p.Unavailable = "The snapshot is being taken."
	}
	return p
}

func (l *listing) addBackups(ctx context.Context) {
	if !l.isAdministrator(ctx) {
		l.gap(fromBackup, denied, "Backups are hidden: only administrators can list and restore them.")
		return
	}
	reading, cancel := context.WithTimeout(ctx, backupsTimeout)
	defer cancel()
	saved, err := l.Backups.SavedClaims(reading)
	if err != nil {
		l.gap(fromBackup, unreadable, "Backups may be missing: "+status.Convert(err).Message())
	}
	for _, c := range saved {
		l.add(ctx, backupPoint(c))
	}
}

func backupPoint(c restore.SavedClaim) point {
	p := point{application: c.Application, inconsistent: c.Inconsistent, unpaused: c.Unpaused, Point: &recoveryv1.Point{
		Id: "backup/" + c.File, Source: fromBackup, Description: "Backup of the cluster",
		Namespace: c.Namespace, Claim: c.Name, Time: timestamppb.New(c.Taken), Bytes: c.Size,
	}}
	if c.Moment != nil { // It has no content, so that a later backup of the same data does not hide it.
		p.occasion = recoveryv1.Occasion_OCCASION_UPDATE
		p.moment = c.Moment
		p.Description = c.Moment.GetDescription() + ", in a backup"
		return p
	}
	p.occasion = recoveryv1.Occasion_OCCASION_BACKUP
	p.set = p.GetId()
	p.title = "Backup"
	p.content = c.Snapshot
	return p
}

func (l *listing) addTrash(ctx context.Context) {
	listed, err := l.Trash.List(ctx, &trashv1.ListRequest{Namespace: l.request.GetNamespace(), Captured: true})
	if err != nil {
		l.lacksTrash = true
		l.gap(fromTrash, unreadable, "The trash is missing: "+status.Convert(err).Message())
		return
	}
	if silent := listed.GetSilentNodes(); len(silent) > 0 {
		l.lacksTrash = true
		l.gap(fromTrash, unreadable, "The trash of these nodes is missing, because they do not respond: "+strings.Join(silent, ", ")+".")
	}
	if l.Objects.Authorize(ctx, "list", l.target(volumes, "", "")) != nil {
		l.gap(fromTrash, denied, "The data of deleted namespaces, and orphaned data, is hidden: you need permission to list persistentvolumes.")
	}
	for _, e := range listed.GetEntries() {
		l.add(ctx, trashPoint(e))
	}
}

func trashPoint(e *trashv1.Entry) point {
	origin := map[trashv1.Reason]string{
		trashv1.Reason_REASON_DELETED:     "Deleted or replaced",
		trashv1.Reason_REASON_OVERWRITTEN: "Overwritten by an import",
		trashv1.Reason_REASON_ORPHANED:    "Orphaned",
		trashv1.Reason_REASON_SET_ASIDE:   "Set aside by a failover",
	}[e.GetReason()]
	origin = cmp.Or(e.GetMoment().GetDescription(), origin)
	p := &recoveryv1.Point{
		Id: "trash/" + e.GetNode() + "/" + e.GetId(), Source: fromTrash, Description: origin + ", on node " + e.GetNode(),
		Namespace: e.GetClaim().GetNamespace(), Claim: e.GetClaim().GetName(),
		Time: e.GetTime(), Expires: e.GetExpires(), Bytes: e.GetBytes(), Empty: e.GetEmpty(),
	}
	if e.GetEarlierNamespace() {
		p.Description += ", from an earlier namespace of this name"
	}
	if e.GetEvicted() {
		p.Unavailable = "The node has deleted the data, because its disk was short of space."
	}
	occasion := map[trashv1.Reason]recoveryv1.Occasion{
		trashv1.Reason_REASON_DELETED:     deletionOccasion,
		trashv1.Reason_REASON_OVERWRITTEN: replacementOccasion,
		trashv1.Reason_REASON_CAPTURED:    recoveryv1.Occasion_OCCASION_UPDATE,
	}[e.GetReason()]
	was := &metav1.ObjectMeta{Labels: e.GetClaim().GetLabels(), Annotations: e.GetClaim().GetAnnotations()}
	_, recorded, _ := strings.Cut(e.GetMoment().GetApplication(), "/")
	return point{
		Point: p, occasion: cmp.Or(occasion, otherOccasion), moment: e.GetMoment(), inconsistent: e.GetMoment().GetInconsistent(),
		application: cmp.Or(recorded, appdata.NameOf(was)), claimUID: e.GetClaim().GetUid(),
	}
}
