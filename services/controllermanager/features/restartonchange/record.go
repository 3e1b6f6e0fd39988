package restartonchange

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/model/configrestart"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/controllermanager/internal/replacement"
)

const (
	recordKey = "v1"

	// A restart begins after quietPeriod without a change, and at the latest maxDelay after the first change.
	quietPeriod = replacement.QuietPeriod
	maxDelay    = time.Minute
)

// record is what a new leader needs to know about a workload. It is stored in a Secret, because a digest lets its
// reader test guesses of a Secret's value.
type record struct {
	// Selection is the value of the workload's annotation.
	Selection string `json:"selection"`
	// Digests describes the data of each use. Every pod that started with other data is already marked.
	Digests map[string]string `json:"digests,omitempty"`
	// Causes lists the changed sources until the restart is complete.
	Causes []string `json:"causes,omitempty"`
	configrestart.Restart
	// First and Last are the times of the latest series of changes.
	First time.Time `json:"first,omitzero"`
	Last  time.Time `json:"last,omitzero"`
}

func (r *record) changed(source string, now time.Time) {
	if len(r.Causes) == 0 {
		r.Began = now
	}
	if slices.Contains(r.Causes, source) {
		r.Corrected = now
	} else {
		r.Causes = append(r.Causes, source)
	}
	if now.Sub(r.Last) > quietPeriod {
		r.First = now
	}
	r.Last = now
}

// delay returns how long the restart waits for more changes.
func (r *record) delay(now time.Time) time.Duration {
	return min(r.Last.Add(quietPeriod).Sub(now), r.First.Add(maxDelay).Sub(now))
}

func recordName(workload metav1.Object) string {
	return configrestart.SecretPrefix + string(workload.GetUID())
}

// loadRecord reads the record into s. A missing or unreadable record is empty, which restarts nothing.
func (c *Controller) loadRecord(ctx context.Context, w *workload, s *session) error {
	secret, err := sdk.Get[*corev1.Secret](ctx, c.client, w.GetNamespace(), recordName(w))
	if apierrors.IsNotFound(err) {
		owner := metav1.OwnerReference{APIVersion: "apps/v1", Kind: w.kind, Name: w.GetName(), UID: w.GetUID()}
		secret = &corev1.Secret{Type: configrestart.SecretType,
			Namespace: w.GetNamespace(), Name: recordName(w), OwnerReferences: []metav1.OwnerReference{owner}}
	} else if err != nil {
		return fmt.Errorf("read secret %s: %w", recordName(w), err)
	} else if secret.Type != configrestart.SecretType {
		return fmt.Errorf("secret %s is not of type %s: delete or rename it", secret.Name, configrestart.SecretType)
	}
	s.stored = secret
	if err := bounded.UnmarshalJSON(secret.Data[recordKey], &s.record); err != nil {
		s.record = record{}
	}
	return nil
}

// saveRecord writes the record if it has changed.
func (c *Controller) saveRecord(ctx context.Context, s *session) error {
	data, err := json.Marshal(s.record)
	if err != nil || slices.Equal(data, s.stored.Data[recordKey]) {
		return err
	}
	secret := s.stored.DeepCopy()
	write := sdk.Update[*corev1.Secret]
	if secret.UID == "" {
		write = sdk.Create[*corev1.Secret]
	}
	secret.Data = map[string][]byte{recordKey: data}
	stored, err := write(ctx, c.client, secret)
	if err != nil {
		return fmt.Errorf("write secret %s: %w", secret.Name, err)
	}
	s.stored = stored
	return nil
}

// deleteRecord deletes the record, but no other Secret that has its name.
func (c *Controller) deleteRecord(ctx context.Context, w *workload) error {
	secret, err := sdk.Get[*corev1.Secret](ctx, c.client, w.GetNamespace(), recordName(w))
	if err == nil && secret.Type == configrestart.SecretType {
		err = sdk.Delete[*corev1.Secret](ctx, c.client, secret.Namespace, secret.Name, sdk.DeleteOptions{UID: secret.UID})
	}
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("delete secret %s: %w", recordName(w), err)
	}
	return nil
}
