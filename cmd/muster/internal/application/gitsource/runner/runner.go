// Package runner keeps a cluster at the newest commit of one source. It implements `muster git serve`, by executing
// the decisions of package plan. See ../DESIGN.md.
package runner

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/plan"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/informer"
)

// requestTimeout limits each attempt to read or write the source's own objects.
const requestTimeout = 20 * time.Second

// Config configures Run.
type Config struct {
	Client *sdk.Client
	// Namespace and Name identify the source, and Pod identifies this runner.
	Namespace, Name, Pod string
	Repository           Repository
	// Version is the runner's version. ServerVersion, if set, returns the version of a server.
	Version       string
	ServerVersion func(context.Context) (string, error)
	// OnIdle, if set, is called when all work has ended.
	OnIdle func()
	Logger *slog.Logger
}

// Repository reads commits. Its methods are called concurrently, and must return soon after ctx ends. Neither a
// Repository nor a Snapshot may return a text with a credential.
type Repository interface {
	// Poll returns the commit of the source's ref.
	Poll(ctx context.Context, spec Spec) (string, *gitstatus.Failure)
	// Read clones and renders the source's ref.
	Read(ctx context.Context, spec Spec) (Snapshot, *gitstatus.Failure)
}

// Snapshot is a rendered commit with its files.
type Snapshot interface {
	Revision() *plan.Revision
	// Run executes a job. It is called concurrently for different targets, and may call progress from any goroutine.
	Run(ctx context.Context, job plan.Job, progress func(message string)) plan.Result
	// Close removes the files, after the last job.
	Close() error
}

type runner struct {
	Config
	started time.Time
	// inputChanged and statusChanged are hints. The runner then reads the objects themselves.
	inputChanged, statusChanged chan struct{}
	statusCache                 *informer.Informer[*metav1.PartialObjectMetadata]
	// stored is the status ConfigMap, as last read or written.
	stored *corev1.ConfigMap
}

// Run runs a source until ctx ends.
func Run(ctx context.Context, cfg Config) error {
	r := &runner{Config: cfg, started: time.Now(), inputChanged: make(chan struct{}, 1), statusChanged: make(chan struct{}, 1)}
	group, running := errgroup.WithContext(ctx)
	watch := func(object sdk.Object, name string, changed chan struct{}) *informer.Informer[*metav1.PartialObjectMetadata] {
		options := informer.Options{Namespace: r.Namespace, FieldSelector: "metadata.name=" + name, Logger: r.Logger}
		cache := informer.Metadata(r.Client, sdk.TypeName(object), options)
		cache.OnChange(func(_, _ *metav1.PartialObjectMetadata) { wait.Notify(changed) })
		group.Go(func() error { return cache.Run(running) })
		return cache
	}
	watch(&corev1.ConfigMap{}, gitstatus.Name(r.Name), r.inputChanged)
	watch(&corev1.Secret{}, gitstatus.Name(r.Name), r.inputChanged)
	r.statusCache = watch(&corev1.ConfigMap{}, gitstatus.StatusName(r.Name), r.statusChanged)
	group.Go(func() error { return r.serve(running) })
	err := group.Wait()
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// serve starts a new session whenever another client has written the status.
func (r *runner) serve(ctx context.Context) error {
	var known gitstatus.Status
	for first := true; ; first = false {
		status, err := r.awaitTurn(ctx, known)
		if err != nil {
			return err
		}
		crashed := first && status.Runner == r.Pod
		source := plan.New(status, crashed, time.Now())
		if status.Version != r.Version {
			source.Inherit(status)
		}
		err = newSession(r, source).run(ctx)
		if !errors.Is(err, errOverwritten) {
			return err
		}
		r.Logger.Warn("a restore or another runner has changed the status: reading it again", "name", r.Name)
		known = source.Status()
		wait.Sleep(ctx, wait.Jitter(time.Second))
	}
}

// persist repeats an API call until it succeeds, returns errOverwritten, or ctx ends.
func (r *runner) persist(ctx context.Context, call func(context.Context) error) error {
	backoff := wait.Backoff{Initial: 250 * time.Millisecond, Max: 10 * time.Second}
	for {
		attempt, cancel := context.WithTimeout(ctx, requestTimeout)
		err := call(attempt)
		cancel()
		if err == nil || errors.Is(err, errOverwritten) || ctx.Err() != nil {
			return err
		}
		r.Logger.Warn("API request failed", "name", r.Name, "error", err)
		if !wait.Sleep(ctx, backoff.Next()) {
			return ctx.Err()
		}
	}
}
