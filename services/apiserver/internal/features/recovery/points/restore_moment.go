package points

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rpc"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/transfer"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
)

// maxParts keeps each step of a replacement, with up to four objects for a PVC, within one transaction.
const maxParts = 100

// momentJob is one call of RestoreMoment.
type momentJob struct {
	*Service
	request  *recoveryv1.RestoreMomentRequest
	response *recoveryv1.RestoreMomentResponse
	subject  *subject
	moment   *recoveryv1.Moment
	jobs     []*job
	// replacement has no parts until the restore starts.
	replacement *replacement
}

// RestoreMoment implements RecoveryService.
func (s *Service) RestoreMoment(ctx context.Context, r *recoveryv1.RestoreMomentRequest) (_ *recoveryv1.RestoreMomentResponse, err error) {
	audited := &job{Service: s, method: recoveryv1.RecoveryService_RestoreMoment_FullMethodName, request: &recoveryv1.RestoreRequest{
		Namespace: r.GetTarget().GetNamespace(), Point: r.GetMoment(), InPlace: r.GetCopy() == "", DryRun: r.GetDryRun(),
	}}
	done := audited.audit(ctx, claims, "restore", r.GetTarget().GetName())
	defer func() { done(err) }()
	ctx = objects.WithManager(ctx, transfer.Manager)
	m := &momentJob{Service: s, request: r, response: &recoveryv1.RestoreMomentResponse{}, replacement: &replacement{ID: newMomentID()}}
	if err := m.find(ctx); err != nil {
		return nil, rpc.Refused(err)
	}
	if m.join() {
		return m.response, nil
	}
	if err := m.plan(ctx); err != nil {
		return nil, rpc.Refused(err)
	}
	m.describe()
	if r.GetDryRun() || len(m.jobs) == 0 {
		return m.response, nil
	}
	if m.response.GetReplaces() {
		m.response.Replaced = m.replacement.ID
	}
	if err := s.start(ctx, m.jobs, m.replacement); err != nil {
		return nil, rpc.Refused(err)
	}
	return m.response, nil
}

func (m *momentJob) find(ctx context.Context) error {
	target := m.request.GetTarget()
	if target.GetNamespace() == "" || target.GetName() == "" {
		return status.Error(codes.InvalidArgument, "the target needs a namespace and a name")
	}
	view, err := m.read(ctx, "list", target.GetNamespace(), "")
	if err != nil {
		return err
	}
	subjects, gaps, err := m.subjects(ctx, view, target)
	if err != nil {
		return err
	}
	m.subject = subjects[0]
	moments := m.subject.moments()
	i := slices.IndexFunc(moments, func(moment *recoveryv1.Moment) bool { return moment.GetId() == m.request.GetMoment() })
	unread := slices.IndexFunc(gaps, func(gap *recoveryv1.Gap) bool { return gap.GetCause() == unreadable })
	if i < 0 && unread >= 0 {
		return rejection("the restore point was not found in an incomplete list. %s", gaps[unread].GetMessage())
	}
	if i < 0 {
		return status.Errorf(codes.NotFound, "%s has no such restore point: --list shows the restore points", m.subject)
	}
	m.moment = moments[i]
	switch {
	case m.moment.GetUnavailable() != "":
		return rejection("restore point %s is unavailable. %s Choose another restore point, or restore single PVCs", m.moment.GetId(), m.moment.GetUnavailable())
	case len(m.moment.GetPoints()) > maxParts:
		return rejection("%s has more than %d PVCs: restore its workloads one by one", m.subject, maxParts)
	}
	return nil
}

// source is the same for all requests that restore one target to one moment.
func (m *momentJob) source() string { return m.subject.String() + " " + m.moment.GetId() }

// join reports whether the servers are still performing the same restore, and then describes that restore. Its client may be gone.
func (m *momentJob) join() bool {
	all := replacements(m.subject.view, m.subject.namespace)
	i := slices.IndexFunc(all, func(r *replacement) bool { return r.Source == m.source() && r.Failure == "" && r.Ended.IsZero() })
	if i < 0 || m.request.GetCopy() != "" {
		return false
	}
	for _, p := range m.moment.GetPoints() {
		if claimOf(m.subject.view, p.GetNamespace(), p.GetClaim()) != nil {
			m.response.Claims = append(m.response.Claims, p.GetClaim())
		}
	}
	m.response.Replaces = true
	if !m.request.GetDryRun() {
		m.response.Replaced = all[i].ID
	}
	m.effect("Wait for the same restore, which is already replacing the data of %s.", named("PVC", m.response.GetClaims()))
	return true
}

func (m *momentJob) plan(ctx context.Context) (err error) {
	together := slices.Collect(maps.Keys(m.subject.members)) // describe warns of those that the moment lacks.
	for _, p := range m.moment.GetPoints() {
		r := m.requestFor(p)
		if r == nil {
			continue
		}
		j := &job{
			Service: m.Service, method: recoveryv1.RecoveryService_RestoreMoment_FullMethodName,
			request: r, response: &recoveryv1.RestoreResponse{}, together: together, disposable: true,
		}
		if j.planned, err = j.plan(ctx); err != nil {
			return err
		}
		m.jobs = append(m.jobs, j)
		m.response.Replaces = m.response.GetReplaces() || r.GetInPlace()
	}
	if !m.response.GetReplaces() {
		return nil
	}
	m.replacement.Source = m.source()
	m.replacement.Former.Change = m.request.GetChange()
	if newest := m.subject.record.Newest(); newest != nil {
		m.replacement.Former.Application = string(m.subject.id.Kind) + "/" + m.subject.id.Name
		m.replacement.Former.Revision = int32(newest.Number)
		m.replacement.Former.RevisionTime = newest.Time
	}
	m.replacement.Redeploys, err = m.planRedeploys(ctx, m.subject.view, m.subject.namespace, m.request.GetRedeploys())
	return err
}

// requestFor returns the restore of one point, or nil if the caller restores that PVC.
func (m *momentJob) requestFor(p *recoveryv1.Point) *recoveryv1.RestoreRequest {
	r := &recoveryv1.RestoreRequest{Namespace: p.GetNamespace(), Claim: p.GetClaim(), Point: p.GetId(), DryRun: m.request.GetDryRun()}
	switch name := m.request.GetCopy(); {
	case name != "" && len(m.moment.GetPoints()) > 1:
		r.Target = name + "-" + p.GetClaim()
	case name != "":
		r.Target = name
	case claimOf(m.subject.view, p.GetNamespace(), p.GetClaim()) != nil:
		r.InPlace = true
	case m.request.GetSkipMissing():
		return nil
	}
	return r
}

func (m *momentJob) effect(format string, args ...any) {
	m.response.Effects = append(m.response.Effects, fmt.Sprintf(format, args...))
}

func (m *momentJob) describe() {
	var created, replaced, stopped []string
	for _, j := range m.jobs {
		if j.request.GetInPlace() {
			replaced = append(replaced, j.request.GetClaim())
		} else {
			created = append(created, j.response.GetTarget())
		}
		stopped = append(stopped, j.response.GetPods()...)
		m.warn(j.response.GetWarnings()...)
	}
	m.response.Claims = slices.Concat(replaced, created)
	for _, d := range m.replacement.Redeploys {
		w, _ := workloadOf(m.subject.view, d.Resource, m.subject.namespace, d.Name)
		for _, pod := range w.pods(m.subject.view) {
			stopped = append(stopped, pod.Name)
		}
	}
	if len(m.jobs) > 0 && m.jobs[0].namespace == nil {
		m.effect("Create namespace %s.", m.subject.namespace)
	}
	if len(created) > 0 {
		m.effect("Create %s with the restored data.", named("PVC", created))
	}
	if len(replaced) > 0 {
		m.describeReplacement(replaced, stopped)
	}
	if names := m.subject.unrestored(m.moment); len(names) > 0 && len(replaced) > 0 {
		m.warn("The restore point lacks " + named("PVC", names) + ", whose present data stays.")
	}
	if m.moment.GetInconsistent() {
		m.warn("The files were not all captured at the same instant, so their data may not match.")
	}
}

func (m *momentJob) describeReplacement(replaced, stopped []string) {
	m.effect("Prepare the restored data. The pods keep running meanwhile.")
	if len(stopped) > 0 {
		m.effect("Stop %s.", named("pod", stopped))
	}
	m.effect("Replace the data of %s.", named("PVC", replaced))
	days := 0
	for _, j := range m.jobs {
		switch {
		case j.trashDays > 0 && (days == 0 || j.trashDays < days):
			days = j.trashDays
		case j.keepFormer && j.present.Spec.VolumeName != "":
			m.effect("Keep the present data of PVC %s in PVC %s until you delete that PVC, because the trash would not keep the data.",
				j.request.GetClaim(), j.response.GetTarget())
		}
	}
	if days > 0 {
		m.effect("Keep the present data as a restore point until %s, unless its node needs the disk space.",
			time.Now().UTC().AddDate(0, 0, days).Format(time.DateOnly))
	}
}

func (m *momentJob) warn(warnings ...string) {
	for _, warning := range warnings {
		if !slices.Contains(m.response.GetWarnings(), warning) {
			m.response.Warnings = append(m.response.Warnings, warning)
		}
	}
}

// named returns a phrase such as "PVCs data, uploads".
func named(noun string, names []string) string {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	if len(names) > 1 {
		noun += "s"
	}
	return noun + " " + strings.Join(names, ", ")
}
