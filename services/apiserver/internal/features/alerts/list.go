package alerts

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/musterhq/muster/internal/security/access"
	alertsv1 "github.com/musterhq/muster/proto/muster/alerts/v1"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/alert"
	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/rules"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// maxListed limits each list in a response.
const maxListed = 500

// snapshot is the alerts as one user sees them.
type snapshot struct {
	enabled bool
	// sees reports whether the user may see what belongs to a namespace, or to none.
	sees func(namespace string) bool
	// alerts are those that are pending or firing, in order. ledger is not filtered.
	alerts []alert.Alert
	ledger ledger
}

// visibility returns snapshot.sees. A selected namespace that is not empty hides the others.
func (s *Service) visibility(user access.User, selected string) func(namespace string) bool {
	decisions := map[string]bool{}
	return func(namespace string) bool {
		allowed, known := decisions[namespace]
		if !known && (selected == "" || selected == namespace) {
			request := auth.Request{User: user, Verb: "list", Resource: alertsResource, Namespace: namespace}
			allowed, _ = s.config.Objects.Authorizer().Decide(request)
			decisions[namespace] = allowed
		}
		return allowed
	}
}

func (s *Service) snapshot(view state.View, user access.User, namespace string) snapshot {
	snap := snapshot{enabled: hasReceiver(view), sees: s.visibility(user, namespace)}
	if !snap.enabled {
		return snap
	}
	if leading := s.leading.Load(); leading != nil {
		snap.ledger = *leading
	} else {
		snap.ledger = readLedger(view)
	}
	for _, a := range snap.ledger.alerts {
		cause := snap.ledger.alerts[a.Incident.Into]
		isRepresented := cause.Firing() && snap.sees(cause.Namespace)
		if a.Ended.IsZero() && snap.sees(a.Namespace) && !isRepresented {
			snap.alerts = append(snap.alerts, a)
		}
	}
	slices.SortFunc(snap.alerts, alert.Compare)
	return snap
}

// alertsOf returns the visible alerts of a rule, and the rule's state as in Prometheus.
func (snap snapshot) alertsOf(rule rules.Rule) (alerts []alert.Alert, state string) {
	for _, a := range snap.alerts {
		if a.Source == rule.ID {
			alerts = append(alerts, a)
		}
	}
	if len(alerts) == 0 {
		return nil, "inactive"
	}
	return alerts, alerts[0].State()
}

// List implements AlertService.
func (s *Service) List(ctx context.Context, r *alertsv1.ListRequest) (*alertsv1.ListResponse, error) {
	user, _ := access.UserFrom(ctx)
	view, quorum := s.read(ctx)
	snap := s.snapshot(view, user, r.GetNamespace())
	if err := s.authorizeList(ctx, view, snap, r.GetNamespace()); err != nil {
		return nil, err
	}
	out := &alertsv1.ListResponse{
		Enabled: snap.enabled, Total: uint32(len(snap.alerts)), Rules: s.ruleMessages(snap),
		ManagesReceivers: s.authorize(ctx, onSecrets("create", "")) == nil,
	}
	if !quorum {
		out.Notices = append(out.Notices, fmt.Sprintf("Server %s cannot reach a quorum, so this list may be out of date.", s.config.Name))
	}
	silences := silencesIn(view, time.Now())
	for _, a := range snap.alerts[:min(len(snap.alerts), maxListed)] {
		if !out.ManagesReceivers && a.Source == alert.Problems {
			a.Command = statusCommand(a.Namespace)
		}
		out.Alerts = append(out.Alerts, alertMessage(a, silences))
	}
	for _, silence := range silences {
		if len(out.Silences) < maxListed && snap.sees(silence.Namespace) {
			out.Silences = append(out.Silences, silenceMessage(silence))
		}
	}
	if s.authorize(ctx, onSecrets("list", "")) == nil {
		for _, c := range receiversIn(view) {
			out.Receivers = append(out.Receivers, receiverMessage(c, snap.ledger.receivers[c.ID]))
			out.Notices = append(out.Notices, c.notices(snap.ledger.receivers[c.ID])...)
		}
	}
	return out, nil
}

// statusCommand replaces a problem's command, which was chosen for an administrator. It shows a command that its user may run.
func statusCommand(namespace string) string {
	if namespace == "" {
		return "muster status"
	}
	return "muster status -n " + namespace
}

// authorizeList keeps a user without permissions, or a mistyped namespace, from getting an empty list.
func (s *Service) authorizeList(ctx context.Context, view state.View, snap snapshot, namespace string) error {
	if namespace != "" && !isNamespace(namespace) {
		return status.Errorf(codes.InvalidArgument, "%.70q is not the name of a namespace", namespace)
	}
	err := s.authorize(ctx, auth.Request{Verb: "list", Resource: alertsResource, Namespace: namespace})
	if namespace != "" {
		return cmp.Or(err, requireNamespace(view, namespace))
	}
	for e := range view.List("namespaces", "") {
		if err == nil || snap.sees(e.Key.Name) {
			return nil
		}
	}
	return err
}

func alertMessage(a alert.Alert, silences []alert.Silence) *alertsv1.Alert {
	return &alertsv1.Alert{
		Id: a.ID, Name: a.Name, State: a.State(), Severity: a.Severity, Namespace: a.Namespace, Labels: a.Labels,
		Title: a.Title, Cause: a.Explanation(), NextStep: a.Next, Command: a.Command, Path: a.Path,
		Since: timestamp(a.Began()), SilencedUntil: timestamp(a.SilencedUntil(silences)),
		Notified: slices.ContainsFunc(slices.Collect(maps.Values(a.Notices)), func(n alert.Notice) bool { return !n.At.IsZero() }),
	}
}

func receiverMessage(c configured, h health) *alertsv1.Receiver {
	out := &alertsv1.Receiver{
		Name: c.spec.Name, Type: c.spec.Type, Namespaces: c.spec.Namespaces, Severity: c.spec.Severity,
		State: "ok", Error: h.Error, Since: timestamp(h.Since), IncludeLog: c.spec.IncludeLog,
	}
	if h.Error != "" {
		out.State = "failing"
	} else if h.Since.IsZero() {
		out.State = "idle"
	}
	return out
}

func silenceMessage(s alert.Silence) *alertsv1.Silence {
	return &alertsv1.Silence{
		Id: s.ID, Namespace: s.Namespace, Alert: s.Alert, Labels: s.Labels, Expires: timestamp(s.Expires), Comment: s.Comment,
		Author: s.Author,
	}
}

func (s *Service) ruleMessages(snap snapshot) []*alertsv1.Rule {
	var failing, working []*alertsv1.Rule
	for _, file := range s.allRules() {
		if !snap.sees(file.source.Namespace) {
			continue
		}
		source := "built-in"
		if file.source.Name != "" {
			source = strings.ToLower(file.source.Kind) + "/" + file.source.Name
		}
		if file.err != nil {
			failing = append(failing, &alertsv1.Rule{Namespace: file.source.Namespace, Source: source, State: "failing",
				Error: file.err.Error()})
		}
		for _, rule := range file.rules {
			h := snap.ledger.rules[rule.ID]
			out := &alertsv1.Rule{
				Name: rule.Name, Namespace: file.source.Namespace, Source: source, Group: alert.Clip(rule.Group, maxTitle),
				Expression: alert.Clip(rule.Expr, maxText), PendingFor: durationpb.New(rule.For),
				Severity: rules.Severity(rule.Labels["severity"]),
				State:    "unknown", Error: h.Error, Warning: strings.TrimSpace(rule.SeverityWarning() + " " + h.Warning),
			}
			if h.Error != "" {
				out.State = "failing"
				failing = append(failing, out)
				continue
			}
			working = append(working, out)
			if !h.Since.IsZero() {
				_, out.State = snap.alertsOf(rule)
			}
		}
	}
	all := append(failing, working...)
	return all[:min(len(all), maxListed)]
}

func timestamp(t time.Time) *timestamppb.Timestamp {
	if t.IsZero() {
		return nil
	}
	return timestamppb.New(t)
}
