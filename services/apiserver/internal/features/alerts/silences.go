package alerts

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/security/access"
	alertsv1 "github.com/musterhq/muster/proto/muster/alerts/v1"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/alert"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	// maxSilences limits the silences of one namespace, and those of the cluster.
	maxSilences      = 100
	maxSilence       = 366 * 24 * time.Hour
	maxSilenceLabels = 16
)

var alertID = regexp.MustCompile(`^[0-9a-f]{16}$`)

func isNamespace(name string) bool { return len(validation.IsDNS1123Label(name)) == 0 }

// silencesIn returns the silences that have not expired, ordered by their expiry.
func silencesIn(view state.View, now time.Time) []alert.Silence {
	all := slices.SortedFunc(maps.Values(readSpace[alert.Silence](view, silencesSpace)), func(a, b alert.Silence) int {
		return cmp.Or(a.Expires.Compare(b.Expires), cmp.Compare(a.ID, b.ID))
	})
	return slices.DeleteFunc(all, func(s alert.Silence) bool { return !s.Expires.After(now) || predatesNamespace(view, s) })
}

// DismissedNotices returns the notices that a silence names.
func DismissedNotices(view state.View, now time.Time) map[diagnosis.Dismissal]bool {
	dismissed := map[diagnosis.Dismissal]bool{}
	for _, s := range silencesIn(view, now) {
		if id := s.Labels[finding.NoticeLabel]; id != "" {
			dismissed[diagnosis.Dismissal{Namespace: s.Namespace, ID: id}] = true
		}
	}
	return dismissed
}

// predatesNamespace reports whether a silence belongs to a deleted namespace whose name is in use again.
func predatesNamespace(view state.View, s alert.Silence) bool {
	namespace, exists := view.Get(state.Key{Resource: "namespaces", Name: s.Namespace})
	entry, stored := view.Get(state.Key{Resource: table, Namespace: silencesSpace, Name: s.ID})
	return exists && stored && entry.CreateRevision < namespace.CreateRevision
}

// AddSilence implements AlertService.
func (s *Service) AddSilence(ctx context.Context, r *alertsv1.AddSilenceRequest) (*alertsv1.AddSilenceResponse, error) {
	if err := checkSilence(r); err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	user, _ := access.UserFrom(ctx)
	view, _ := s.read(ctx)
	now, visible := time.Now(), s.snapshot(view, user, r.GetNamespace()).alerts
	silence := alert.Silence{
		ID: alert.ID(rand.Text()), Namespace: r.GetNamespace(), Alert: r.GetAlert(), Labels: r.GetLabels(),
		Expires: now.Add(r.GetDuration().AsDuration()).UTC(), Comment: alert.Line(r.GetComment(), maxTitle),
		Author: alert.Line(user.Name, maxTitle),
	}
	if alertID.MatchString(silence.Alert) {
		i := slices.IndexFunc(visible, func(a alert.Alert) bool { return a.ID == silence.Alert })
		if i < 0 {
			return nil, status.Errorf(codes.NotFound, "there is no alert %s: see `muster alerts list`", silence.Alert)
		}
		silence.Namespace = visible[i].Namespace
	} else if err := s.checkNamespace(ctx, view, silence.Namespace); err != nil {
		return nil, err
	}
	if err := s.authorizeSilence(ctx, "create", silence.Namespace); err != nil {
		return nil, err
	}
	others := slices.DeleteFunc(silencesIn(view, now), func(other alert.Silence) bool { return other.Namespace != silence.Namespace })
	if len(others) >= maxSilences {
		return nil, status.Errorf(codes.ResourceExhausted, "the limit of %d silences is reached: remove some of them", maxSilences)
	}
	operation := put(silencesSpace, silence.ID, silence)
	operation.ExpiresUnix = silence.Expires.Unix() + 1
	if err := s.apply(ctx, operation); err != nil {
		return nil, err
	}
	matched := slices.DeleteFunc(visible, func(a alert.Alert) bool { return !silence.Matches(a) })
	return &alertsv1.AddSilenceResponse{Silence: silenceMessage(silence), Matched: uint32(len(matched))}, nil
}

func checkSilence(r *alertsv1.AddSilenceRequest) error {
	for name, value := range r.GetLabels() {
		if len(name) > maxTitle || len(value) > maxTitle || !model.LegacyValidation.IsValidLabelName(name) {
			return fmt.Errorf("%.60q is not the name of a label, or its value exceeds the limit of %d bytes", name, maxTitle)
		}
	}
	switch duration := r.GetDuration().AsDuration(); {
	case duration <= 0 || duration > maxSilence:
		return errors.New("the duration must be positive, and at most 366 days")
	case len(r.GetLabels()) > maxSilenceLabels:
		return fmt.Errorf("the silence exceeds the limit of %d labels", maxSilenceLabels)
	case len(r.GetAlert()) > maxTitle || len(r.GetComment()) > maxTitle:
		return fmt.Errorf("the alert's name or the comment exceeds the limit of %d bytes", maxTitle)
	case r.GetNamespace() != "" && !isNamespace(r.GetNamespace()):
		return fmt.Errorf("%.70q is not the name of a namespace", r.GetNamespace())
	}
	return nil
}

// checkNamespace keeps a silence with a mistyped namespace from looking effective. It authorizes first, so that it
// reveals no namespace.
func (s *Service) checkNamespace(ctx context.Context, view state.View, namespace string) error {
	if err := s.authorizeSilence(ctx, "create", namespace); err != nil || namespace == "" {
		return err
	}
	return requireNamespace(view, namespace)
}

func requireNamespace(view state.View, namespace string) error {
	if _, ok := view.Get(state.Key{Resource: "namespaces", Name: namespace}); !ok {
		return status.Errorf(codes.NotFound, "namespace %q does not exist", namespace)
	}
	return nil
}

func (s *Service) authorizeSilence(ctx context.Context, verb, namespace string) error {
	err := s.authorize(ctx, auth.Request{Verb: verb, Resource: silencesResource, Namespace: namespace})
	if err != nil && namespace == "" && verb == "create" {
		return status.Error(codes.PermissionDenied, status.Convert(err).Message()+": select a namespace")
	}
	return err
}

// RemoveSilence implements AlertService.
func (s *Service) RemoveSilence(ctx context.Context, r *alertsv1.RemoveSilenceRequest) (*alertsv1.RemoveSilenceResponse, error) {
	view, _ := s.read(ctx)
	user, _ := access.UserFrom(ctx)
	sees := s.visibility(user, "")
	for _, silence := range silencesIn(view, time.Now()) {
		if silence.ID != r.GetId() {
			continue
		}
		err := s.authorizeSilence(ctx, "delete", silence.Namespace)
		if err == nil {
			return &alertsv1.RemoveSilenceResponse{}, s.apply(ctx, remove(silencesSpace, silence.ID))
		}
		if !sees(silence.Namespace) { // The denial would name the namespace.
			err = status.Error(codes.PermissionDenied, "the silence is not in one of your namespaces")
		}
		return nil, err
	}
	return nil, status.Errorf(codes.NotFound, "there is no silence %.20q: see `muster alerts list`", r.GetId())
}

func (s *Service) apply(ctx context.Context, operation *storev1.Operation) error {
	ctx, cancel := context.WithTimeout(ctx, s.config.Objects.ReadTimeout(raftTimeout))
	defer cancel()
	if _, err := s.config.Replica.Apply(ctx, &storev1.Transaction{Operations: []*storev1.Operation{operation}}); err != nil {
		return status.Errorf(codes.Unavailable, "store the silence: %v", err)
	}
	return nil
}
