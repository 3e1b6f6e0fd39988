package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/musterhq/muster/internal/process/wait"
)

// RunnerConfig configures a [Runner].
type RunnerConfig struct {
	// Controllers are the controllers to run. Their names must be unique.
	Controllers []Controller
	// Caches are the caches that the controllers use. The caller must run them.
	Caches *Caches
	// Workers is the number of workers per controller. The default is 4. Namespaces with queued keys take turns.
	Workers int
	// SpareWorkers is how many more keys a controller may reconcile at a time, each of a namespace that has no
	// other key in progress. Slow keys in up to this many namespaces then cannot block any other namespace.
	SpareWorkers int
	// BaseDelay and MaxDelay bound the backoff of a failing key. The defaults are 5 ms and 1 minute.
	BaseDelay, MaxDelay time.Duration
	// Logger logs failed reconciliations. Nil disables logging.
	Logger *slog.Logger
}

// Runner runs a set of controllers.
type Runner struct {
	cfg   RunnerConfig
	loops []*loop
}

// NewRunner creates a runner and the caches for all inputs. It fails if two controllers have the same name,
// or write the same output without both marking it as [Shared].
func NewRunner(cfg RunnerConfig) (*Runner, error) {
	if cfg.Caches == nil {
		return nil, errors.New("controller runner: Caches is required")
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	cfg.Workers = cmp.Or(cfg.Workers, 4)
	cfg.BaseDelay = cmp.Or(cfg.BaseDelay, 5*time.Millisecond)
	cfg.MaxDelay = cmp.Or(cfg.MaxDelay, time.Minute)
	if err := checkOutputs(cfg.Controllers); err != nil {
		return nil, err
	}
	r := &Runner{cfg: cfg}
	for _, c := range cfg.Controllers {
		l := &loop{controller: c, log: cfg.Logger.With("component", "controller", "controller", c.Name()), failing: map[Request]failure{}}
		for _, in := range c.Inputs() {
			in.prime(cfg.Caches)
			l.inputs = append(l.inputs, in)
		}
		r.loops = append(r.loops, l)
	}
	return r, nil
}

func checkOutputs(controllers []Controller) error {
	names, writers := map[string]bool{}, map[string]string{}
	shared := map[string]bool{}
	for _, c := range controllers {
		if names[c.Name()] {
			return fmt.Errorf("controller runner: two controllers are named %q", c.Name())
		}
		names[c.Name()] = true
		for _, o := range c.Outputs() {
			out, isShared := strings.CutPrefix(o, sharedPrefix)
			if other, taken := writers[out]; taken && !(isShared && shared[out]) {
				return fmt.Errorf("controller runner: %q and %q both write %s, and do not both declare it shared", other, c.Name(), out)
			}
			writers[out], shared[out] = c.Name(), isShared
		}
	}
	return nil
}

// Run reconciles until ctx ends, and returns when all workers have stopped. The caches must be running.
// Each controller starts when its own inputs have synced, so a type that is not served blocks no other
// controller. Run may be called again, for example after regaining leadership.
func (r *Runner) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	for _, l := range r.loops {
		g.Go(func() error { return l.run(ctx, r.cfg) })
	}
	return g.Wait()
}

// Stats returns the statistics of each controller.
func (r *Runner) Stats() []Stats {
	out := make([]Stats, 0, len(r.loops))
	for _, l := range r.loops {
		out = append(out, l.snapshot())
	}
	return out
}

func (l *loop) run(ctx context.Context, cfg RunnerConfig) error {
	for _, in := range l.inputs {
		if in.wait(ctx, cfg.Caches) != nil {
			return nil
		}
	}
	q := newQueue(cfg)
	l.begin(q)
	defer l.end()
	for _, in := range l.inputs {
		defer in.attach(cfg.Caches, q.add)()
	}
	q.run(ctx, func(req Request) { l.once(ctx, &cfg, q, req) })
	return nil
}

func (l *loop) once(ctx context.Context, cfg *RunnerConfig, q *queue, req Request) {
	if ctx.Err() != nil {
		return
	}
	res, err := l.reconcile(ctx, req)
	switch {
	case err != nil && ctx.Err() != nil:
		return
	case err != nil:
		q.addAfter(req, wait.Exponential(cfg.BaseDelay, cfg.MaxDelay, l.failed(req, err)-1))
	default:
		l.succeeded(req)
		if res.RequeueAfter > 0 {
			q.addAfter(req, res.RequeueAfter)
		}
	}
}

// reconcile converts a panic into an error, so that the key is retried.
func (l *loop) reconcile(ctx context.Context, req Request) (res Result, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
			l.log.Error("reconcile panicked", "namespace", req.Namespace, "name", req.Name, "panic", p, "stack", string(debug.Stack()))
		}
	}()
	return l.controller.Reconcile(ctx, req)
}
