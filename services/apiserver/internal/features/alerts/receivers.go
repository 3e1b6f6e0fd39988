package alerts

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	alertsv1 "github.com/musterhq/muster/proto/muster/alerts/v1"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rpc"
	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/alert"
	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/receiver"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// A receiver is a Secret. The prefix lets a server find the receivers without decoding other Secrets.
const (
	secretNamespace = metav1.NamespaceSystem
	secretPrefix    = "alert-receiver-"
	secretType      = "muster.io/alert-receiver"
	maxReceivers    = 50

	includeLogKey = "include-log"
)

// configured is a receiver's Secret.
type configured struct {
	alert.Audience
	// spec has the derived type.
	spec receiver.Spec
	// receiver is nil if the Secret is invalid, which admission normally prevents.
	receiver *receiver.Receiver
	invalid  error
}

// isProgram reports whether the receiver needs no limit on bursts, because it shows no message for each request.
func (c configured) isProgram() bool {
	t, _ := receiver.TypeNamed(c.spec.Type)
	return t.IsProgram
}

// notices returns sentences about the messages that a working receiver may lose.
func (c configured) notices(h health) (notices []string) {
	if c.invalid != nil {
		return nil
	}
	for _, warning := range []string{c.receiver.Warning(), h.Warning} {
		if warning != "" {
			notices = append(notices, fmt.Sprintf("Receiver %s: %s.", c.spec.Name, warning))
		}
	}
	return notices
}

// receiverSecrets yields the receivers' Secrets by name, each with the revision of its creation.
func receiverSecrets(view state.View) iter.Seq2[*corev1.Secret, uint64] {
	return func(yield func(*corev1.Secret, uint64) bool) {
		first := state.Key{Resource: "secrets", Namespace: secretNamespace, Name: secretPrefix}
		for e := range view.ListAfter(first.Resource, first.Namespace, first) {
			if !strings.HasPrefix(e.Key.Name, secretPrefix) {
				return
			}
			secret := &corev1.Secret{}
			isReceiver := secret.Unmarshal(e.Value()) == nil && secret.Type == secretType && secret.DeletionTimestamp == nil
			if isReceiver && !yield(secret, e.CreateRevision) {
				return
			}
		}
	}
}

func hasReceiver(view state.View) bool {
	for range receiverSecrets(view) {
		return true
	}
	return false
}

func receiversIn(view state.View) (all []configured) {
	for secret, created := range receiverSecrets(view) {
		c := readReceiver(secret)
		c.ID = fmt.Sprintf("%s/%d", c.spec.Name, created) // A receiver that is added again has been told nothing.
		all = append(all, c)
	}
	return all
}

func readReceiver(secret *corev1.Secret) (c configured) {
	text := func(key string) string { return strings.TrimSpace(string(secret.Data[key])) }
	c.spec = receiver.Spec{
		Name:       strings.TrimPrefix(secret.Name, secretPrefix),
		URL:        text("url"),
		Type:       text("type"),
		Severity:   text("severity"),
		CA:         text("ca.crt"),
		Namespaces: strings.Fields(strings.ReplaceAll(text("namespaces"), ",", " ")),
		IncludeLog: text(includeLogKey) == "true",
	}
	c.receiver, c.invalid = receiver.Parse(c.spec)
	if !slices.Contains([]string{"", "true", "false"}, text(includeLogKey)) {
		c.invalid = errors.New("the Secret's key include-log must be true or false")
	}
	for key := range secret.Data {
		if !slices.Contains([]string{"url", "type", "severity", "ca.crt", "namespaces", includeLogKey}, key) {
			c.invalid = errors.New("the Secret has an unknown key: use only url, type, severity, namespaces, include-log and ca.crt")
		}
	}
	if c.invalid != nil {
		return configured{spec: receiver.Spec{Name: c.spec.Name}, invalid: c.invalid}
	}
	c.spec.Type = c.receiver.Type
	c.Audience = alert.Audience{Namespaces: c.spec.Namespaces, Severity: c.spec.Severity}
	return c
}

func secretOf(spec receiver.Spec) *corev1.Secret {
	secret := &corev1.Secret{
		Namespace: secretNamespace, Name: secretPrefix + spec.Name,
		Type: secretType,
		Data: map[string][]byte{},
	}
	values := map[string]string{
		"url":        spec.URL,
		"type":       spec.Type,
		"severity":   spec.Severity,
		"ca.crt":     spec.CA,
		"namespaces": strings.Join(spec.Namespaces, ","),
	}
	if spec.IncludeLog {
		values[includeLogKey] = "true"
	}
	for key, value := range values {
		if value != "" {
			secret.Data[key] = []byte(value)
		}
	}
	return secret
}

func specOf(r *alertsv1.AddReceiverRequest) receiver.Spec {
	spec := receiver.Spec{
		Name:       r.GetName(),
		URL:        strings.TrimSpace(r.GetUrl()),
		Type:       r.GetType(),
		Severity:   r.GetSeverity(),
		CA:         r.GetCa(),
		Namespaces: r.GetNamespaces(),
		IncludeLog: r.GetIncludeLog(),
	}
	if spec.Type == "" {
		spec.Type = receiver.Detect(spec)
	}
	return spec
}

func onSecrets(verb, name string) auth.Request {
	return auth.Request{Verb: verb, Resource: corev1.Resource("secrets"), Namespace: secretNamespace, Name: name}
}

func (s *Service) secretTarget(name string) objects.Target {
	kind, _ := s.config.Objects.Kinds().ByStoreResource("secrets")
	return objects.Target{Kind: kind, Namespace: secretNamespace, Name: name}
}

// AddReceiver implements AlertService.
func (s *Service) AddReceiver(ctx context.Context, r *alertsv1.AddReceiverRequest) (*alertsv1.AddReceiverResponse, error) {
	if err := s.authorize(ctx, onSecrets("create", "")); err != nil {
		return nil, err
	}
	spec := specOf(r)
	parsed, err := receiver.Parse(spec)
	if err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	spec.Type = parsed.Type
	view, _ := s.read(ctx)
	added := configured{spec: spec, receiver: parsed}
	write := s.createSecret
	if r.GetReplace() {
		added, write = s.replacement(added, receiversIn(view))
	}
	// The dry run keeps a request that would be rejected from sending a test message.
	if err := write(ctx, added.spec, true); err != nil {
		return nil, err
	}
	if !r.GetSkipTest() {
		if err := s.sendTest(ctx, added, health{}); err != nil {
			return nil, status.Errorf(codes.FailedPrecondition,
				"the %s receiver was not added, because its test failed: %v", spec.Type, err)
		}
	}
	if err := write(ctx, added.spec, false); err != nil {
		return nil, err
	}
	heartbeat := slices.ContainsFunc(append(receiversIn(view), added), func(c configured) bool { return c.spec.Type == receiver.Heartbeat })
	return &alertsv1.AddReceiverResponse{Receiver: receiverMessage(added, health{}), RecommendHeartbeat: !heartbeat}, nil
}

// replacement returns the receiver that a repeatable request results in, and the function that stores it.
func (s *Service) replacement(wanted configured, existing []configured) (configured, func(context.Context, receiver.Spec, bool) error) {
	write := s.createSecret
	for _, c := range existing {
		getsAll := c.spec.Severity == "" && len(c.spec.Namespaces) == 0
		if getsAll && c.spec.URL == wanted.spec.URL {
			return c, func(context.Context, receiver.Spec, bool) error { return nil }
		}
		if c.spec.Name == wanted.spec.Name {
			write = s.updateSecret
		}
	}
	return wanted, write
}

func (s *Service) updateSecret(ctx context.Context, spec receiver.Spec, dryRun bool) error {
	secret := secretOf(spec)
	_, err := s.config.Objects.Update(ctx, s.secretTarget(secret.Name), secret, dryRun)
	return rpc.Refused(err)
}

func (s *Service) createSecret(ctx context.Context, spec receiver.Spec, dryRun bool) error {
	_, err := s.config.Objects.Create(ctx, s.secretTarget(""), secretOf(spec), dryRun)
	if apierrors.IsAlreadyExists(err) {
		return status.Errorf(codes.AlreadyExists, "the receiver %s exists: remove it first, or choose another name", spec.Name)
	}
	return rpc.Refused(err)
}

// RemoveReceiver implements AlertService.
func (s *Service) RemoveReceiver(ctx context.Context, r *alertsv1.RemoveReceiverRequest) (*alertsv1.RemoveReceiverResponse, error) {
	found, err := s.findReceiver(ctx, "delete", r.GetName())
	if err != nil {
		return nil, err
	}
	_, err = s.config.Objects.Delete(ctx, s.secretTarget(secretPrefix+found.spec.Name), metav1.DeleteOptions{})
	return &alertsv1.RemoveReceiverResponse{}, rpc.Refused(err)
}

// TestReceiver implements AlertService.
func (s *Service) TestReceiver(ctx context.Context, r *alertsv1.TestReceiverRequest) (*alertsv1.TestReceiverResponse, error) {
	found, err := s.findReceiver(ctx, "create", r.GetName())
	if err != nil {
		return nil, err
	}
	err = found.invalid
	if err == nil {
		err = s.sendTest(ctx, found, s.healthOf(found))
	}
	if err != nil {
		return nil, status.Error(codes.FailedPrecondition, err.Error())
	}
	return &alertsv1.TestReceiverResponse{}, nil
}

// findReceiver returns a receiver if the caller may use a verb on its Secret.
func (s *Service) findReceiver(ctx context.Context, verb, name string) (configured, error) {
	if err := receiver.CheckName(name); err != nil {
		return configured{}, status.Error(codes.InvalidArgument, err.Error())
	}
	if err := s.authorize(ctx, onSecrets(verb, secretPrefix+name)); err != nil {
		return configured{}, err
	}
	view, _ := s.read(ctx)
	for _, c := range receiversIn(view) {
		if c.spec.Name == name {
			return c, nil
		}
	}
	return configured{}, status.Errorf(codes.NotFound, "there is no receiver %s: see `muster alerts list`", name)
}

// healthOf returns the result of the leader's last delivery to a receiver.
func (s *Service) healthOf(c configured) health {
	if leading := s.leading.Load(); leading != nil {
		return leading.receivers[c.ID]
	}
	return readSpace[health](s.config.Replica.Store().View(), receiversSpace)[c.ID]
}
