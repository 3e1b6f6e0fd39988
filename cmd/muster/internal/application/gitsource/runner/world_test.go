package runner_test

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/plan"
	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/runner"
	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/settings"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/sdktest"
)

const source = "shop"

// files has the content of each target. The first word of a content selects its behaviour in snapshot.deploy.
type files map[string]string

// world is an API server, and a model of a repository and of the deployed objects.
type world struct {
	t       *testing.T
	cluster *sdktest.Cluster
	client  *sdk.Client
	process *process

	mu                 sync.Mutex
	commits            []files
	live               files
	applies            map[string]int
	polls, reads, open int
	imageChecks        int
	down, confirmed    bool
	lastWasRepair      bool
	readTime           time.Duration
	readFailure        *gitstatus.Failure
	serverVersion      string
	// version is that of the runners that start next. Each version computes other digests.
	version string
}

// simulate runs a test in virtual time, with a running source.
func simulate(t *testing.T, first files, test func(*testing.T, *world)) {
	randtest.Bubble(t, func(t *testing.T) {
		w := &world{t: t, cluster: sdktest.New(t, "a"), commits: []files{first}, live: files{}, applies: map[string]int{}, readTime: time.Second}
		w.client = w.cluster.Client(t)
		data := map[string]string{settings.Key: "url: u"}
		create(w, &corev1.ConfigMap{ObjectMeta: meta(gitstatus.Name(source)), Data: data})
		create(w, &corev1.Secret{ObjectMeta: meta(gitstatus.Name(source))})
		t.Cleanup(func() { equal(t, "open snapshots", w.open, 0) })
		w.newPod("pod")
		time.Sleep(20 * time.Second)
		test(t, w)
	})
}

func meta(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: source, Name: name} }

func equal[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

func create[T sdk.Object](w *world, object T) {
	_, err := sdk.Create(w.t.Context(), w.client, object)
	equal(w.t, "create", err, nil)
}

func get[T any](w *world, field *T) T {
	w.mu.Lock()
	defer w.mu.Unlock()
	return *field
}

func set[T any](w *world, field *T, value T) { w.locked(func() { *field = value }) }

func (w *world) locked(do func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	do()
}

type process struct {
	pod    string
	client *sdk.Client
	stop   func()
}

// kill stops a runner without its last write.
func (p *process) kill() {
	_ = p.client.Close()
	p.stop()
}

func (w *world) newPod(name string) {
	create(w, &corev1.Pod{ObjectMeta: meta(name)})
	w.start(name)
}

func (w *world) deletePod(name string) {
	equal(w.t, "delete", sdk.Delete[*corev1.Pod](w.t.Context(), w.client, source, name, sdk.DeleteOptions{}), nil)
}

func (w *world) start(pod string) {
	ctx, cancel := context.WithCancel(context.Background())
	cfg := runner.Config{Client: w.cluster.Client(w.t), Namespace: source, Name: source, Pod: pod, Repository: w, Logger: slog.New(slog.DiscardHandler)}
	cfg.Version = get(w, &w.version)
	cfg.ServerVersion = func(context.Context) (string, error) { return get(w, &w.serverVersion), nil }
	var running sync.WaitGroup
	running.Go(func() { _ = runner.Run(ctx, cfg) }) // A killed runner returns its client's error.
	w.process = &process{pod: pod, client: cfg.Client, stop: func() {
		cancel()
		running.Wait()
	}}
	w.t.Cleanup(w.process.stop)
}

func (w *world) crash() {
	w.process.kill()
	w.start(w.process.pod)
}

func (w *world) push(commit files) {
	w.locked(func() { w.commits = append(w.commits, maps.Clone(commit)) })
}

func (w *world) configMap(name string) *corev1.ConfigMap {
	configMap, err := sdk.Get[*corev1.ConfigMap](w.t.Context(), w.client, source, name)
	equal(w.t, "get", err, nil)
	return configMap
}

func (w *world) overwrite(configMap *corev1.ConfigMap) {
	configMap.ResourceVersion = ""
	_, err := sdk.Update(w.t.Context(), w.client, configMap)
	equal(w.t, "update", err, nil)
}

func (w *world) status() gitstatus.Status {
	return gitstatus.Of(w.configMap(gitstatus.StatusName(source)))
}

func force(r *settings.Requests) { r.Force = r.ID }

func (w *world) request(changes ...func(*settings.Requests)) int64 {
	configMap := w.configMap(gitstatus.Name(source))
	requests, err := settings.RequestsOf(configMap)
	equal(w.t, "requests", err, nil)
	requests.ID = requests.NextID(w.status())
	for _, change := range changes {
		change(&requests)
	}
	configMap.Data[settings.RequestsKey] = requests.Encode()
	w.overwrite(configMap)
	return requests.ID
}

// sync returns the first status that finishes a new request.
func (w *world) sync(changes ...func(*settings.Requests)) gitstatus.Status {
	w.t.Helper()
	id := w.request(changes...)
	for range 60 {
		time.Sleep(250 * time.Millisecond)
		status := w.status()
		if status.Finished >= id {
			return status
		}
	}
	w.t.Fatalf("request %d was not finished: %+v", id, w.status())
	return gitstatus.Status{}
}

func (w *world) expect(path string, state gitstatus.State, live string, applies int) {
	w.t.Helper()
	equal(w.t, "state of "+path, w.status().Targets[path].State, state)
	w.mu.Lock()
	defer w.mu.Unlock()
	equal(w.t, "content of "+path, w.live[path], live)
	equal(w.t, "applies of "+path, w.applies[path], applies)
}

func (w *world) Poll(ctx context.Context, _ runner.Spec) (commit string, failure *gitstatus.Failure) {
	w.locked(func() {
		w.polls++
		commit = strconv.Itoa(len(w.commits))
		if w.down {
			failure = &gitstatus.Failure{Cause: gitstatus.CauseUnreachable}
		}
	})
	wait.Sleep(ctx, 300*time.Millisecond)
	return commit, failure
}

func (w *world) Read(ctx context.Context, _ runner.Spec) (runner.Snapshot, *gitstatus.Failure) {
	w.locked(func() { w.reads++ })
	commits := get(w, &w.commits)
	wait.Sleep(ctx, get(w, &w.readTime))
	failure := get(w, &w.readFailure)
	if failure != nil {
		return nil, failure
	}
	w.locked(func() { w.open++ })
	return &snapshot{world: w, id: strconv.Itoa(len(commits)), files: commits[len(commits)-1]}, nil
}

type snapshot struct {
	*world
	id     string
	files  files
	closed bool
}

func (s *snapshot) Revision() *plan.Revision {
	revision := &plan.Revision{Commit: gitstatus.Commit{ID: s.id}, Targets: map[string]plan.Rendered{}}
	for path, content := range s.files {
		rendered := plan.Rendered{Digest: content + get(s.world, &s.version), Inventory: path}
		word, argument, _ := strings.Cut(content, " ")
		switch word {
		case "broken":
			rendered = plan.Rendered{Failure: &gitstatus.Failure{Cause: gitstatus.CauseRender}}
		case "project":
			rendered.Location = plan.Location{Namespace: source, Project: argument}
			rendered.FollowsImages = true
		}
		revision.Targets[path] = rendered
	}
	return revision
}

func (s *snapshot) Close() error {
	s.locked(func() { s.open-- })
	set(s.world, &s.closed, true)
	return nil
}

func (s *snapshot) Run(ctx context.Context, job plan.Job, progress func(string)) plan.Result {
	defer func() {
		if get(s.world, &s.closed) {
			s.t.Error("a job's snapshot was closed")
		}
	}()
	switch job.Action {
	case plan.Deploy:
		progress("waiting")
		set(s.world, &s.lastWasRepair, job.Repair)
		cause := s.deploy(ctx, job.Path)
		if cause != "" {
			return plan.Result{Failure: &gitstatus.Failure{Cause: cause}, NoRetry: s.files[job.Path] == "failing job"}
		}
	case plan.UpdateImages:
		s.locked(func() { s.imageChecks++ })
		if job.Target.Project == "overdue" {
			return plan.Result{Next: time.Now().Add(-time.Minute)}
		}
		return plan.Result{Next: time.Now().Add(time.Hour)}
	case plan.Inspect:
		var drifted bool
		s.locked(func() { drifted = s.live[job.Path] == "" })
		if drifted { // The other targets finish first.
			time.Sleep(5 * time.Second)
		}
		return plan.Result{Drifted: drifted}
	case plan.Survey:
		return plan.Result{Remaining: true}
	case plan.Prune:
		if slices.Contains(job.Confirmed, "pvc") {
			set(s.world, &s.confirmed, true)
		} else if strings.HasPrefix(s.files[job.Path], "held") {
			return plan.Result{Held: []gitstatus.Held{{UID: "pvc"}}, Remaining: true}
		}
	}
	return plan.Result{}
}

func (s *snapshot) deploy(ctx context.Context, path string) gitstatus.Cause {
	word, argument, _ := strings.Cut(s.files[path], " ")
	var lacksDependency bool
	s.locked(func() { lacksDependency = word == "needs" && s.live[argument] == "" })
	// A write that is under way arrives even after a cancellation.
	time.Sleep(500 * time.Millisecond)
	if ctx.Err() != nil {
		time.Sleep(3 * time.Second)
	}
	if lacksDependency {
		return gitstatus.CauseDeploy
	}
	s.locked(func() {
		s.live[path] = s.files[path]
		s.applies[path]++
	})
	if word == "timeout" {
		timeout, _ := time.ParseDuration(argument)
		wait.Sleep(ctx, timeout)
		return gitstatus.CauseDeploy
	}
	if word == "slow" {
		<-ctx.Done()
	}
	if !wait.Sleep(ctx, time.Second) || word == "failing" {
		return gitstatus.CauseDeploy
	}
	if word == "bad" {
		return gitstatus.CauseRolledBack
	}
	return ""
}
