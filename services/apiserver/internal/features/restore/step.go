package restore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/rand"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// attempt performs a step and records its result.
func (s *Service) attempt(ctx context.Context, r request, j *job, planned step) {
	err := s.perform(ctx, r.id(), j, planned.action)
	if ctx.Err() != nil || errors.Is(err, errChanged) {
		err = nil
	}
	reason, kind, message, limit := "RestoreWaiting", corev1.EventTypeNormal, "", maxBackoff
	switch {
	case planned.action == postpone:
		message = planned.reason
	case errors.As(err, new(waitError)):
		message, limit = err.Error(), maxWait
	case err != nil:
		reason, kind, message = "RestoreFailed", corev1.EventTypeWarning, oneLine(err)
		s.config.Logger.Warn("volume restore failed", "volume", r.Data.Handle, "error", err)
	}
	s.mu.Lock()
	due := message != "" && j.due(message)
	s.mu.Unlock()
	if due {
		s.event(ctx, planned, kind, reason, message)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if due {
		j.reported, j.reportedAt = message, time.Now()
	}
	j.cancel()
	if j.cancel, j.err = nil, err; err != nil {
		j.backoff = min(max(2*j.backoff, pollInterval), limit)
		j.next = time.Now().Add(j.backoff)
	}
}

// perform performs an action if the request still needs it: the local state may have been stale.
func (s *Service) perform(ctx context.Context, id string, j *job, planned action) error {
	if planned == postpone {
		return nil
	}
	brief, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	view, err := s.replica.Read(brief)
	if err != nil {
		return err
	}
	r, ok := load(view, id)
	if !ok {
		return nil
	}
	switch now := decide(view, r, s.now()); {
	case now.action != planned:
		return nil
	case planned == mark:
		return s.mark(brief, view, r, now)
	case planned == fill:
		return s.fill(ctx, view, r, j, now)
	case planned == search:
		return s.search(ctx, view, r, j, now)
	case planned == trace:
		return s.trace(ctx, view, r, j, now)
	case planned == replace:
		message := "Node " + volumebinding.LocalHost(now.volume) + " was deleted, so the volume is restored on another node"
		s.event(brief, now, corev1.EventTypeNormal, "RestoreRescheduled", message)
		return s.replace(brief, view, r, now)
	case planned == finish:
		s.conclude(r, exists, "the volume keeps the data that is on its node")
		return s.release(brief, r, now, r.remove())
	case planned == inherit:
		return s.inherit(brief, r, now)
	default:
		return s.discard(brief, view, r, now)
	}
}

// inherit passes a request on to the PVC that has replaced its PVC.
func (s *Service) inherit(ctx context.Context, r request, to step) error {
	next := r
	next.Claim.UID, next.Original = to.claim.UID, ref{}
	s.conclude(r, failed, "the PVC was recreated, and the new PVC waits for the data")
	return s.apply(ctx, append(next.put(), r.remove()...)...)
}

// discard ends a request that has restored nothing.
func (s *Service) discard(ctx context.Context, view state.View, r request, at step) error {
	s.conclude(r, failed, at.reason)
	if !r.hasBackup() {
		return s.apply(ctx, r.remove()...)
	}
	about := at
	if about.claim == nil && r.Claim.Name != "" {
		about.claim = &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: r.Claim.Namespace, Name: r.Claim.Name, UID: r.Claim.UID}}
	}
	s.event(ctx, about, corev1.EventTypeWarning, "RestoreCancelled", fmt.Sprintf(
		"The data from the backup of %s was not restored, because %s. To get the data, run `muster backup restore`", formatTime(r.Data.Taken), at.reason))
	if at.claim == nil || at.claim.UID != r.Claim.UID {
		return s.apply(ctx, r.remove()...)
	}
	delete(at.claim.Annotations, localvolume.AnnotationRestore)
	return s.store(ctx, view, step{claim: at.claim}, r.remove()...)
}

func (s *Service) hasData(ctx context.Context, node *corev1.Node, pv *corev1.PersistentVolume) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	return s.config.Nodes.HasData(ctx, node, pv.Spec.CSI.VolumeHandle)
}

// destinations returns this server's destination, and the one that it was restored from.
func (s *Service) destinations() ([]storage.Storage, error) {
	from, err := loadOrigin(s.config.DataDir)
	if err != nil {
		from = nil
	}
	return slices.DeleteFunc([]storage.Storage{s.config.Destination, from}, func(d storage.Storage) bool { return d == nil }), err
}

// event records an event about a PVC, or about a volume that has none.
func (s *Service) event(ctx context.Context, about step, kind, reason, message string) {
	now := metav1.Now()
	event := &corev1.Event{
		ObjectMeta: metav1.ObjectMeta{Namespace: metav1.NamespaceDefault},
		Type:       kind, Reason: reason, Message: message, Source: corev1.EventSource{Component: "restore", Host: s.config.Name},
		FirstTimestamp: now, LastTimestamp: now, Count: 1,
	}
	switch claim, pv := about.claim, about.volume; {
	case claim != nil:
		event.Namespace = claim.Namespace
		event.InvolvedObject = corev1.ObjectReference{APIVersion: "v1", Kind: "PersistentVolumeClaim", Namespace: claim.Namespace, Name: claim.Name, UID: claim.UID}
	case pv != nil:
		event.InvolvedObject = corev1.ObjectReference{APIVersion: "v1", Kind: "PersistentVolume", Name: pv.Name, UID: pv.UID}
	default:
		return
	}
	event.Name = eventName(event.InvolvedObject.Name, now.Time)
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	if _, err := s.objects.Create(ctx, s.target(event), event, false); err != nil {
		s.config.Logger.Debug("recording the restore event failed", "volume", event.InvolvedObject.Name, "error", err)
	}
}

// eventName returns the object's name, a dot and the time. `muster status` finds and orders events by that convention.
func eventName(object string, at time.Time) string {
	suffix := fmt.Sprintf(".%016x%s", at.UnixNano(), rand.String(4))
	object = object[:min(len(object), validation.DNS1123SubdomainMaxLength-len(suffix))]
	return strings.TrimRight(object, ".-") + suffix
}

// oneLine limits an error, which may quote a node or a bucket, to one line without terminal escapes.
func oneLine(err error) string {
	const maxSize = 600
	blank := func(r rune) bool { return unicode.IsSpace(r) || unicode.IsControl(r) }
	text := strings.Join(strings.FieldsFunc(strings.ReplaceAll(err.Error(), "\n", "; "), blank), " ")
	return strings.ToValidUTF8(text[:min(len(text), maxSize)], "")
}
