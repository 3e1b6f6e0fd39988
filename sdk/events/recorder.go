// Package events records Kubernetes Events, which kubectl describe and kubectl get events show.
package events

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"log/slog"
	"sync/atomic"
	"time"
	"unicode/utf8"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/utils/lru"

	"github.com/musterhq/muster/sdk"
)

const (
	queueLength = 1024
	cacheSize   = 4096
	batchLength = 128
	// maxMessage is the server's limit, in bytes. maxName leaves space for the timestamp suffix.
	maxMessage = 1024
	maxName    = 236
	// flushTimeout is how long queued events are still written after shutdown begins.
	flushTimeout = time.Second
	// writeTimeout limits one batch, so that it cannot block later events.
	writeTimeout = 10 * time.Second
)

// Config configures a [Recorder].
type Config struct {
	Client *sdk.Client
	// Component is the source, for example "default-scheduler" or "kubelet".
	Component string
	// Host is the node that the component runs on. It may be empty.
	Host string
	// Logger logs events that could not be written. Nil disables logging.
	Logger *slog.Logger
}

// Recorder writes events in the background. Repeating a recent event about the same object increments the
// count of the existing Event. Recording never blocks: if the queue is full, the event is dropped and
// counted.
type Recorder struct {
	cfg     Config
	log     *slog.Logger
	queue   chan *entry
	dropped atomic.Int64
	kinds   *runtime.Scheme

	// Used only by the goroutine that calls Run.
	written *lru.Cache // entry.key → written
	stamp   int64      // timestamp of the latest name, in Unix nanoseconds
}

// entry is a queued event.
type entry struct {
	event *corev1.Event
	key   uint64 // equal for repeats of an event
	at    time.Time
}

// written is the name and count with which an event was last written.
type written struct {
	name  string
	count int32
}

// New creates a recorder. Events are written only while Run is running.
func New(cfg Config) *Recorder {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	return &Recorder{cfg: cfg, log: cfg.Logger.With("component", "events"),
		queue: make(chan *entry, queueLength), written: lru.New(cacheSize), kinds: kinds()}
}

// Dropped returns the number of events dropped because the queue was full.
func (r *Recorder) Dropped() int64 { return r.dropped.Load() }

// Annotated is an argument of an event that adds annotations, so that programs need not parse the event's message.
type Annotated interface {
	EventAnnotations() map[string]string
}

// Event records an event about an object. eventType is corev1.EventTypeNormal or corev1.EventTypeWarning,
// and reason is one CamelCase word. The event gets the annotations of the first argument that is [Annotated], or that
// is an error which wraps such a value. A repeated event keeps its first annotations.
func (r *Recorder) Event(obj sdk.Object, eventType, reason, format string, args ...any) {
	r.EventAbout(obj, eventType, reason, format, args...)
}

// EventAbout is like Event, but also accepts custom resources.
func (r *Recorder) EventAbout(obj sdk.AnyObject, eventType, reason, format string, args ...any) {
	e, err := r.entry(obj, eventType, reason, fmt.Sprintf(format, args...))
	if err != nil {
		r.log.Error("event dropped: unknown object kind", "type", fmt.Sprintf("%T", obj), "reason", reason, "error", err)
		return
	}
	e.event.Annotations = annotations(args)
	select {
	case r.queue <- e:
	default:
		r.dropped.Add(1)
	}
}

func annotations(args []any) map[string]string {
	for _, arg := range args {
		annotated, found := arg.(Annotated)
		if err, isError := arg.(error); isError {
			found = errors.As(err, &annotated)
		}
		if found {
			return annotated.EventAnnotations()
		}
	}
	return nil
}

func (r *Recorder) entry(obj sdk.AnyObject, eventType, reason, message string) (*entry, error) {
	ref, err := r.reference(obj)
	if err != nil {
		return nil, err
	}
	message = truncate(message, maxMessage)
	namespace := ref.Namespace
	if namespace == "" {
		// Events about cluster-scoped objects go in the default namespace.
		namespace = metav1.NamespaceDefault
	}
	at := time.Now()
	seconds := metav1.NewTime(at.Truncate(time.Second))
	return &entry{key: key(ref, eventType, reason, message), at: at, event: &corev1.Event{
		Namespace:           namespace,
		InvolvedObject:      *ref,
		Type:                eventType,
		Reason:              reason,
		Message:             message,
		Source:              corev1.EventSource{Component: r.cfg.Component, Host: r.cfg.Host},
		ReportingController: r.cfg.Component,
		ReportingInstance:   r.cfg.Host,
		FirstTimestamp:      seconds,
		LastTimestamp:       seconds,
		Count:               1,
	}}, nil
}

func key(ref *corev1.ObjectReference, eventType, reason, message string) uint64 {
	h := fnv.New64a()
	for _, s := range []string{ref.Kind, ref.Namespace, ref.Name, string(ref.UID), ref.FieldPath, eventType, reason, message} {
		h.Write([]byte(s))
		h.Write([]byte{0})
	}
	return h.Sum64()
}

// name returns a name that is unique within this recorder. As in Kubernetes, it ends with the time of the
// first occurrence: timestamps have a resolution of one second, and kubectl describe orders events within a
// second by name.
func (r *Recorder) name(e *entry) string {
	r.stamp = max(e.at.UnixNano(), r.stamp+1)
	return fmt.Sprintf("%s.%016x", truncate(e.event.InvolvedObject.Name, maxName), r.stamp)
}

// truncate shortens s to at most n bytes without splitting a UTF-8 character.
func truncate(s string, n int) string {
	if len(s) <= n {
		return s
	}
	for n > 0 && !utf8.RuneStart(s[n]) {
		n--
	}
	return s[:n]
}

// Run writes recorded events until ctx ends, then flushes pending events for up to one second.
func (r *Recorder) Run(ctx context.Context) error {
	writing, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(flushTimeout, cancel) })()
	for {
		select {
		case e := <-r.queue:
			r.write(writing, r.gather(e))
		case <-ctx.Done():
			r.drain(writing)
			return nil
		}
	}
}

func (r *Recorder) drain(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case e := <-r.queue:
			r.write(ctx, r.gather(e))
		default:
			return
		}
	}
}
