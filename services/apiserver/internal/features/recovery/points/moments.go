package points

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
	undov1 "github.com/musterhq/muster/proto/muster/undo/v1"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rpc"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	idLength = 8
	// deletionWindow is how long after its command a PVC reaches the trash at the latest, unless a pod still uses the PVC. It
	// also groups the deletions that the history lacks.
	deletionWindow = 2 * time.Minute
	// clockTolerance is how far a node's clock may be behind the servers'.
	clockTolerance = 5 * time.Second
	// backupWindow is how much older than the others a PVC's data in a backup is if its own backup has failed.
	backupWindow = 10 * time.Minute
)

func newMomentID() string { return strings.ToLower(rand.Text()[:idLength]) }

func idOf(set string) string {
	sum := sha256.Sum256([]byte(set))
	return strings.ToLower(base32.StdEncoding.EncodeToString(sum[:])[:idLength])
}

// ListMoments implements RecoveryService.
func (s *Service) ListMoments(ctx context.Context, r *recoveryv1.ListMomentsRequest) (*recoveryv1.ListMomentsResponse, error) {
	target := r.GetTarget()
	view, err := s.readAudited(ctx, recoveryv1.RecoveryService_ListMoments_FullMethodName, "list", target.GetNamespace(), "")
	if err != nil {
		return nil, rpc.Refused(err)
	}
	subjects, gaps, err := s.subjects(ctx, view, target)
	if err != nil {
		return nil, err
	}
	response := &recoveryv1.ListMomentsResponse{Gaps: gaps}
	for _, subject := range subjects {
		moments := subject.moments()
		if subject.exists || len(moments) > 0 {
			timeline := &recoveryv1.Timeline{Target: subject.target, Deleted: !subject.exists, Moments: moments, Record: string(subject.id.Kind)}
			response.Timelines = append(response.Timelines, timeline)
		}
	}
	return response, nil
}

// subjects returns the targets that a request may mean.
func (s *Service) subjects(ctx context.Context, view state.View, target *recoveryv1.Target) (all []*subject, _ []*recoveryv1.Gap, _ error) {
	kind, name := target.GetKind(), target.GetName()
	switch {
	case !slices.Contains(targetKinds(), kind):
		return nil, nil, status.Error(codes.InvalidArgument, "the target's kind must be one of "+strings.Join(targetKinds(), ", "))
	case name == "" && kind != applicationKind, kind == namespaceKind && name != target.GetNamespace():
		return nil, nil, status.Error(codes.InvalidArgument, "the target needs a name, which for a namespace is that namespace")
	}
	l := s.list(ctx, view, &recoveryv1.ListPointsRequest{Namespace: target.GetNamespace()})
	for _, p := range l.pasts(ctx) {
		p.observe()
		names := []string{name}
		if name == "" {
			names = p.applications()
		}
		for _, name := range names {
			all = append(all, p.subject(kind, name))
		}
	}
	return all, l.gaps, nil
}

// pasts divides the points and the deletions by namespace.
func (l *listing) pasts(ctx context.Context) (all []*past) {
	byNamespace := map[string]*past{}
	in := func(namespace string) *past {
		if byNamespace[namespace] == nil {
			byNamespace[namespace] = &past{view: l.view, namespace: namespace, lacksTrash: l.lacksTrash}
		}
		return byNamespace[namespace]
	}
	for e := range l.view.List(claims, l.request.GetNamespace()) {
		in(e.Key.Namespace)
	}
	for _, p := range l.points {
		in(p.GetNamespace()).points = append(in(p.GetNamespace()).points, p)
	}
	for _, d := range l.deletions(ctx) {
		in(d.GetNamespace()).deletions = append(in(d.GetNamespace()).deletions, d)
	}
	if namespace := l.request.GetNamespace(); namespace != "" {
		in(namespace)
	}
	for _, namespace := range slices.Sorted(maps.Keys(byNamespace)) {
		all = append(all, byNamespace[namespace])
	}
	return all
}

// deletions returns the commands that have deleted objects. Without the history, the data is listed all the same.
func (l *listing) deletions(ctx context.Context) []*undov1.Deletion {
	listed, err := l.Deletions(ctx, &undov1.ListDeletionsRequest{Namespace: l.request.GetNamespace()})
	if code := status.Code(err); code == codes.PermissionDenied {
		l.gap(fromTrash, denied, "Deleted workloads and Secrets are hidden: you need permission to list history.muster.io.")
	} else if code != codes.OK {
		l.gap(fromTrash, unreadable, "Deleted workloads and Secrets are missing: "+status.Convert(err).Message())
	}
	return listed.GetDeletions()
}

// set is the points of one moment, newest first.
type set struct {
	id       string
	points   []point
	deletion *undov1.Deletion
}

func (s *set) has(claim string) bool {
	return slices.ContainsFunc(s.points, func(p point) bool { return p.GetClaim() == claim })
}

// sets groups the points of a namespace.
func (p *past) sets() (all []*set) {
	byID := map[string]*set{}
	var loose *set // The last deleted PVCs that the history does not explain.
	for _, d := range p.deletions {
		id := idOf("change/" + strconv.FormatUint(d.GetId(), 10))
		byID[id] = &set{id: id, deletion: d}
		all = append(all, byID[id])
	}
	for _, point := range slices.Backward(p.points) { // The oldest point gives a set its ID.
		id := cmp.Or(point.moment.GetId(), idOf(cmp.Or(point.set, point.GetId())))
		in := byID[id]
		if point.occasion == deletionOccasion {
			in = cmp.Or(deletionOf(all, point), loose.continuedBy(point))
		}
		if in == nil || in.has(point.GetClaim()) {
			if in != nil {
				id = idOf(point.GetId())
			}
			in = &set{id: id}
			byID[id] = in
			all = append(all, in)
		}
		if point.occasion == deletionOccasion && in.deletion == nil {
			loose = in
		}
		in.points = slices.Insert(in.points, 0, point)
	}
	return all
}

// deletionOf returns the set of the last command that has deleted a point's PVC before the data reached the trash, or nil.
func deletionOf(all []*set, p point) *set {
	for _, s := range all {
		d := s.deletion
		isEarlier := d != nil && d.GetTime().AsTime().Before(p.GetTime().AsTime().Add(clockTolerance))
		deletedUID := d.GetClaimUids()[p.GetClaim()]
		isOtherClaim := deletedUID != "" && p.claimUID != "" && deletedUID != p.claimUID
		if !isEarlier || isOtherClaim || !slices.Contains(d.GetClaims(), p.GetClaim()) {
			continue
		}
		if s.has(p.GetClaim()) || p.GetTime().AsTime().After(d.GetEndTime().AsTime().Add(deletionWindow)) {
			return nil
		}
		return s
	}
	return nil
}

// continuedBy returns s if a PVC was probably deleted by the same command, and otherwise nil.
func (s *set) continuedBy(p point) *set {
	if s == nil || s.has(p.GetClaim()) || p.GetTime().AsTime().Sub(s.points[0].GetTime().AsTime()) > deletionWindow {
		return nil
	}
	return s
}

// moments returns the target's moments, newest first.
func (s *subject) moments() (all []*recoveryv1.Moment) {
	contents := map[string]bool{}
	hasLaterDeletion := false
	sets := s.sets()
	slices.Reverse(sets[len(s.deletions):])
	for _, whole := range sets {
		own := *whole
		own.points = slices.DeleteFunc(slices.Clone(whole.points), func(p point) bool { return !s.members[p.GetClaim()] })
		isLastDeletion := own.deletion != nil && s.isDeletedBy(own.deletion) && !hasLaterDeletion
		hasLaterDeletion = hasLaterDeletion || isLastDeletion
		if content := own.content(); (len(own.points) > 0 || isLastDeletion) && !contents[content] {
			contents[content] = content != ""
			all = append(all, s.moment(&own))
		}
	}
	slices.SortStableFunc(all, func(a, b *recoveryv1.Moment) int { return b.GetTime().AsTime().Compare(a.GetTime().AsTime()) })
	return all
}

// content is the same for backups that have the same data, and otherwise empty.
func (s *set) content() string {
	var all []string
	for _, p := range s.points {
		all = append(all, p.content)
	}
	slices.Sort(all)
	return strings.Join(all, "")
}

func (s *subject) moment(of *set) *recoveryv1.Moment {
	m := &recoveryv1.Moment{Id: of.id}
	var recorded *trashv1.Moment
	for _, p := range of.points {
		m.Points = append(m.Points, p.Point)
		m.Unavailable = cmp.Or(m.GetUnavailable(), p.GetDenied(), p.GetUnavailable())
		isStale := p.content != "" && of.points[0].GetTime().AsTime().Sub(p.GetTime().AsTime()) > backupWindow
		m.Inconsistent = m.GetInconsistent() || p.unpaused || (len(of.points) > 1 && (p.inconsistent || isStale))
	}
	slices.SortFunc(m.GetPoints(), func(a, b *recoveryv1.Point) int { return strings.Compare(a.GetClaim(), b.GetClaim()) })
	if len(of.points) > 0 {
		newest := of.points[0]
		recorded = newest.moment
		m.Time = newest.GetTime()
		m.Occasion = newest.occasion
		m.Description = cmp.Or(recorded.GetDescription(), newest.title, newest.GetDescription())
		m.Change = recorded.GetChange()
	}
	if d := of.deletion; d != nil {
		m.Time = d.GetTime()
		m.Occasion = deletionOccasion
		m.Description = fmt.Sprintf("Before %s by %s", d.GetDescription(), d.GetUser())
		m.Change = d.GetId()
	} else if m.GetOccasion() == deletionOccasion {
		m.Description = "Before a deletion"
	}
	for _, claim := range slices.Concat(recorded.GetClaims(), s.deletedAt(m, of.deletion)) {
		if s.members[claim] && !of.has(claim) {
			m.Unavailable = cmp.Or(m.GetUnavailable(), "The trash lacks the data of PVC "+claim+".")
		}
	}
	m.Revision = s.revisionOf(m, recorded)
	return m
}

// deletedAt returns the PVCs whose data the moment of a deletion must have. A PVC that was never mounted has no entry in the
// trash, so a PVC counts only if it is known to have had data, or if a node's trash is missing.
func (s *subject) deletedAt(m *recoveryv1.Moment, d *undov1.Deletion) []string {
	if m.GetOccasion() != deletionOccasion {
		return nil
	}
	names := slices.Clone(d.GetClaims())
	if d == nil && s.lacksTrash {
		names = slices.Sorted(maps.Keys(s.members))
	}
	deleted := m.GetTime().AsTime()
	return slices.DeleteFunc(names, func(name string) bool {
		hadData := slices.ContainsFunc(s.points, func(p point) bool {
			return p.GetClaim() == name && p.occasion != deletionOccasion && p.GetTime().AsTime().Before(deleted)
		})
		isInDoubt := hadData || s.lacksTrash
		return !isInDoubt || s.hasSurvived(name, d, deleted) || retainedVolume(s.view, s.namespace, name) != ""
	})
}

// hasSurvived reports whether a present PVC is older than a deletion. A creation timestamp has only seconds, so the
// revisions decide if the history has the deletion.
func (s *subject) hasSurvived(name string, d *undov1.Deletion, deleted time.Time) bool {
	entry, exists := s.view.Get(state.Key{Resource: claims, Namespace: s.namespace, Name: name})
	if !exists {
		return false
	}
	if d != nil {
		return entry.CreateRevision < d.GetId()
	}
	present := claimOf(s.view, s.namespace, name)
	return present != nil && present.CreationTimestamp.Unix() < deleted.Unix()
}

// revisionOf returns the revision that has written a moment's data, or 0 if the application's record lacks that revision.
func (s *subject) revisionOf(m *recoveryv1.Moment, recorded *trashv1.Moment) int32 {
	if recorded.GetApplication() != "" {
		r := s.record.Revision(int(recorded.GetRevision()))
		if r == nil || r.Time.Unix() != recorded.GetRevisionTime().GetSeconds() {
			return 0
		}
		return recorded.GetRevision()
	}
	if m.GetTime() == nil || m.GetOccasion() == otherOccasion {
		return 0
	}
	next := s.record.Number() + 1
	for _, r := range slices.Backward(s.record.Revisions) {
		if r.Number != next-1 {
			break
		}
		if !r.Time.After(m.GetTime().AsTime()) {
			return int32(r.Number)
		}
		next = r.Number
	}
	return 0
}
