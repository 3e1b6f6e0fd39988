package alerts

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/musterhq/muster/internal/security/access"
	alertsv1 "github.com/musterhq/muster/proto/muster/alerts/v1"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/history"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	// historyTable is apart from the ledger's table, because it outlasts the last receiver.
	historyTable = "_alerthistory"
	// maxIncidents limits a response.
	maxIncidents = 200
)

func readHistory(view state.View) history.Log {
	log := history.Log{}
	for e := range view.List(historyTable, "") {
		log[e.Key.Name] = history.Decode(e.Value())
	}
	return log
}

// putRecord lets the record of a resolved alert expire, even if no leader evaluates alerts any more.
func putRecord(key state.Key, r *history.Record) *storev1.Operation {
	operation := putAt(key, r)
	if !r.Ended.IsZero() {
		operation.ExpiresUnix = r.Ended.Add(history.MaxAge).Unix() + 1
	}
	return operation
}

// recordHistory brings the history up to date with the alerts and the receivers.
func (c *ledgerCache) recordHistory(view state.View, now time.Time) {
	in := history.Input{Alerts: c.alerts, Revision: view.Revision(), Now: now}
	if len(c.alerts) > 0 {
		in.Silences = silencesIn(view, now)
		in.Receivers = map[string]string{}
		for _, to := range receiversIn(view) {
			in.Receivers[to.ID] = to.spec.Name
		}
		in.SystemRules = map[string]bool{}
		for id, h := range c.rules {
			in.SystemRules[id] = h.Source.Scope() == ""
		}
	}
	c.history.Update(in)
}

// History implements AlertService.
func (s *Service) History(ctx context.Context, r *alertsv1.HistoryRequest) (*alertsv1.HistoryResponse, error) {
	user, _ := access.UserFrom(ctx)
	view, quorum := s.read(ctx)
	sees := s.visibility(user, r.GetNamespace())
	if err := s.authorizeList(ctx, view, snapshot{sees: sees}, r.GetNamespace()); err != nil {
		return nil, err
	}
	var log history.Log
	if leading := s.leading.Load(); leading != nil {
		log = leading.history
	} else {
		log = readHistory(view)
	}
	var selected []*history.Record
	for _, record := range log {
		if selects(r, record) && sees(ownerOf(view, record)) {
			selected = append(selected, record)
		}
	}
	slices.SortFunc(selected, history.Compare)
	out := &alertsv1.HistoryResponse{Total: uint32(len(selected)), Notices: s.historyNotices(view, quorum)}
	seesReceivers := s.authorize(ctx, onSecrets("list", "")) == nil
	for _, record := range selected[:min(len(selected), maxIncidents)] {
		out.Incidents = append(out.Incidents, incidentMessage(record, seesReceivers))
	}
	return out, nil
}

func selects(r *alertsv1.HistoryRequest, record *history.Record) bool {
	tooOld := r.GetSince() != nil && !record.Ended.IsZero() && record.Ended.Before(r.GetSince().AsTime())
	tooNew := r.GetUntil() != nil && record.Fired.After(r.GetUntil().AsTime())
	named := r.GetAlert() == "" || r.GetAlert() == record.ID || r.GetAlert() == record.Name
	return named && !tooOld && !tooNew
}

// ownerOf returns the namespace whose users may see a record. A new namespace does not inherit the records of a deleted
// namespace with the same name.
func ownerOf(view state.View, record *history.Record) string {
	namespace, exists := view.Get(state.Key{Resource: "namespaces", Name: record.Namespace})
	if exists && namespace.CreateRevision > record.Revision {
		return ""
	}
	return record.Namespace
}

func (s *Service) historyNotices(view state.View, quorum bool) (notices []string) {
	if !quorum {
		notices = append(notices, fmt.Sprintf("Server %s cannot reach a quorum, so this history may be out of date.", s.config.Name))
	}
	if !hasReceiver(view) {
		notices = append(notices, "The cluster has no receiver, so problems are recorded, but nothing is sent and no rules are evaluated.")
	}
	return notices
}

func incidentMessage(r *history.Record, seesReceivers bool) *alertsv1.Incident {
	out := &alertsv1.Incident{
		Id:           r.ID,
		Name:         r.Name,
		Severity:     r.Severity,
		Namespace:    r.Namespace,
		Fired:        timestamp(r.Fired),
		Resolved:     timestamp(r.Ended),
		Victims:      r.Victims,
		VictimsTotal: uint32(r.VictimsTotal),
	}
	for _, c := range r.Causes {
		cause := &alertsv1.IncidentCause{Time: timestamp(c.At), Name: c.Name, Title: c.Title, Explanation: c.Explanation}
		out.Causes = append(out.Causes, cause)
	}
	for _, p := range r.Silenced {
		out.Silenced = append(out.Silenced, &alertsv1.SilencedPeriod{Start: timestamp(p.Start), End: timestamp(p.End)})
	}
	for _, d := range r.Deliveries {
		delivery := &alertsv1.Delivery{Time: timestamp(d.At), Kind: d.Kind, Failed: d.Error != ""}
		if seesReceivers {
			delivery.Receiver = d.Receiver
			delivery.Error = d.Error
		}
		out.Deliveries = append(out.Deliveries, delivery)
	}
	return out
}
