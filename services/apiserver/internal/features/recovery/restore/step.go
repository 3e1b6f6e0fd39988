package restore

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/rand"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/process/instant"
	"github.com/musterhq/muster/internal/text/clip"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// attempt performs a step and records its result.
func (s *Service) attempt(ctx context.Context, r request, j *job, planned step) {
	err := s.perform(ctx, r.id(), j, planned.action)
	if ctx.Err() != nil || errors.Is(err, errChanged) {
		err = nil
	}
	limit := maxBackoff
	switch {
	case planned.action == postpone:
		s.reportIfDue(ctx, j, planned, corev1.EventTypeNormal, "RestoreWaiting", planned.reason)
	case errors.As(err, new(waitError)):
		limit = maxWait
		s.reportIfDue(ctx, j, planned, corev1.EventTypeNormal, "RestoreWaiting", err.Error())
	case err != nil:
		s.config.Logger.Warn("volume restore failed", "volume", r.Data.Handle, "error", err)
		s.reportIfDue(ctx, j, planned, corev1.EventTypeWarning, "RestoreFailed", oneLine(err))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	j.cancel()
	j.cancel = nil
	j.err = err
	if err != nil {
		j.backoff = min(max(2*j.backoff, pollInterval), limit)
		j.next = time.Now().Add(j.backoff)
	}
}

// reportIfDue records an event, unless the job has recently reported the same message.
func (s *Service) reportIfDue(ctx context.Context, j *job, about step, kind, reason, message string) {
	s.mu.Lock()
	due := message != "" && j.due(message)
	s.mu.Unlock()
	if !due {
		return
	}
	s.event(ctx, about, kind, reason, message)
	s.mu.Lock()
	defer s.mu.Unlock()
	j.reported = message
	j.reportedAt = time.Now()
}

// perform performs an action if the request still needs it: the local state may have been stale.
func (s *Service) perform(ctx context.Context, id string, j *job, planned action) error {
	if planned == postpone {
		return nil
	}
	writeCtx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	view, err := s.replica.Read(writeCtx)
	if err != nil {
		return err
	}
	r, ok := load(view, id)
	if !ok {
		return nil
	}
	current := decide(view, r, s.now())
	if current.action != planned {
		return nil
	}
	switch planned {
	case mark:
		return s.mark(writeCtx, view, r, current)
	case fill:
		return s.fill(ctx, view, r, j, current)
	case search:
		return s.search(ctx, view, r, j, current)
	case trace:
		return s.trace(ctx, view, r, j, current)
	case replace:
		message := "Node " + volumebinding.LocalHost(current.volume) + " was deleted, so the volume is restored on another node"
		s.event(writeCtx, current, corev1.EventTypeNormal, "RestoreRescheduled", message)
		return s.replace(writeCtx, view, r, current)
	case finish:
		s.recordOutcome(r, exists, "the volume keeps the data that is on its node")
		return s.release(writeCtx, r, current, r.remove())
	case inherit:
		return s.inherit(writeCtx, r, current)
	default:
		return s.discard(writeCtx, view, r, current)
	}
}

// inherit passes a request on to the PVC that has replaced its PVC.
func (s *Service) inherit(ctx context.Context, r request, to step) error {
	next := r
	next.Claim.UID = to.claim.UID
	next.Original = ref{}
	s.recordOutcome(r, failed, "the PVC was recreated, and the new PVC waits for the data")
	return s.apply(ctx, append(next.put(), r.remove()...)...)
}

// discard ends a request that has restored nothing.
func (s *Service) discard(ctx context.Context, view state.View, r request, at step) error {
	s.recordOutcome(r, failed, at.reason)
	if !r.hasBackup() {
		return s.apply(ctx, r.remove()...)
	}
	about := at
	if about.claim == nil && r.Claim.Name != "" {
		meta := metav1.ObjectMeta{Namespace: r.Claim.Namespace, Name: r.Claim.Name, UID: r.Claim.UID}
		about.claim = &corev1.PersistentVolumeClaim{ObjectMeta: meta}
	}
	message := fmt.Sprintf("The data from the backup of %s was not restored, because %s. To get the data, use `muster restore`",
		instant.Format(r.Data.Taken.UTC()), at.reason)
	s.event(ctx, about, corev1.EventTypeWarning, "RestoreCancelled", message)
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

// ownDestination returns this server's destination, or nil.
func (s *Service) ownDestination() storage.Storage {
	if s.config.Destinations == nil {
		return nil
	}
	return s.config.Destinations.Destination()
}

// destinations returns this server's destination, the former destinations at a location, and the one that the server was
// restored from. A former destination is read only on request, because it may have stopped responding long ago.
func (s *Service) destinations(location string) ([]storage.Storage, error) {
	var all []storage.Storage
	if own := s.ownDestination(); own != nil {
		all = append([]storage.Storage{own}, s.config.Destinations.Former(location)...)
	}
	from, err := loadOrigin(s.config.DataDir)
	if err == nil && from != nil {
		all = append(all, from)
	}
	return all, err
}

// event records an event about a PVC, or about a volume that has none.
func (s *Service) event(ctx context.Context, about step, kind, reason, message string) {
	now := metav1.Now()
	event := &corev1.Event{
		Namespace:      metav1.NamespaceDefault,
		Type:           kind,
		Reason:         reason,
		Message:        message,
		Source:         corev1.EventSource{Component: "restore", Host: s.config.Name},
		FirstTimestamp: now,
		LastTimestamp:  now,
		Count:          1,
	}
	switch {
	case about.claim != nil:
		event.Namespace = about.claim.Namespace
		event.InvolvedObject = referenceTo("PersistentVolumeClaim", about.claim)
	case about.volume != nil:
		event.InvolvedObject = referenceTo("PersistentVolume", about.volume)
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

func referenceTo(kind string, obj metav1.Object) corev1.ObjectReference {
	return corev1.ObjectReference{APIVersion: "v1", Kind: kind, Namespace: obj.GetNamespace(), Name: obj.GetName(), UID: obj.GetUID()}
}

// eventName returns the object's name, a dot and the time. `muster status` finds and orders events by that convention.
func eventName(object string, at time.Time) string {
	suffix := fmt.Sprintf(".%016x%s", at.UnixNano(), rand.String(4))
	object = clip.Bytes(object, validation.DNS1123SubdomainMaxLength-len(suffix))
	return strings.TrimRight(object, ".-") + suffix
}

// oneLine limits an error, which may quote a node or a bucket, to one line without terminal escapes.
func oneLine(err error) string {
	const maxSize = 600
	blank := func(r rune) bool { return unicode.IsSpace(r) || unicode.IsControl(r) }
	text := strings.ReplaceAll(err.Error(), "\n", "; ")
	words := strings.FieldsFunc(text, blank)
	return clip.Bytes(strings.Join(words, " "), maxSize)
}
