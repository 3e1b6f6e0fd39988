package plan_test

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/agent/device"
	"github.com/musterhq/muster/agent/pod/plan"
	"github.com/musterhq/muster/agent/pod/podspec"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/volume/driver"
	"github.com/musterhq/muster/internal/model/podsleep"
	"github.com/musterhq/muster/internal/testing/script"
)

var steps = strings.Fields(`None Terminate ServeClients RemoveDead Admit Allocate Wake RetryWake Finish Wait RestartAll
	StopReplaced KillSandbox AcceptRequests StopRequested Run`)

var setupErrors = map[string]error{
	"device-final":     &device.Error{Reason: "UnexpectedAdmissionError", Message: "no device", Final: true},
	"device-transient": &device.Error{Reason: "FailedPrepareDynamicResources", Message: "no driver"},
	"discarded":        driver.ErrDiscarded,
	"attach-limit":     driver.ErrAttachLimit,
}

var epoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// TestScripts plays testdata/*.txt. The commands are:
//
//	pod POLICY [init:|sidecar:]NAME...   a new pod in a ready sandbox
//	merge YAML, container NAME YAML      change the pod or a container
//	observe YAML                         change fields of Observed
//	instance a0 STATE [WORD...]          add or replace attempt 0 of container a; see instance
//	backoff, elapse D, evict GRACE, delete SECONDS, idle D, setup ERROR
//	sleep Asleep|Waking                  record the latest instances as sleepers
//	decide [DONE]                        print the step after DONE, by default after Allocate
//	unhealthy, steady, wake listening|deaf, order   print the other decisions
func TestScripts(t *testing.T) {
	script.Play(t, func(t *testing.T) func([]string) string {
		w := &world{t: t}
		return func(words []string) string {
			if out := w.query(words[0], words[1:]); out != "" {
				return out + "\n"
			}
			w.change(words[0], words[1:])
			return ""
		}
	})
}

type world struct {
	t *testing.T
	plan.Observed
}

func (w *world) parse(words []string, into any) {
	if err := yaml.UnmarshalStrict([]byte(strings.Join(words, " ")), into); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) duration(word string) time.Duration {
	d, err := time.ParseDuration(word)
	if err != nil {
		w.t.Fatal(err)
	}
	return d
}

func (w *world) change(command string, args []string) {
	switch command {
	case "pod":
		w.newPod(corev1.RestartPolicy(args[0]), args[1:])
	case "merge":
		w.parse(args, w.Pod)
	case "container":
		w.parse(args[1:], podspec.Container(w.Pod, args[0]))
	case "observe":
		w.parse(args, &w.Observed)
	case "instance":
		w.instance(args[0], args[1:])
	case "backoff":
		w.Backoff = func(*corev1.Container, time.Time) (time.Duration, time.Duration) {
			return 7 * time.Second, 10 * time.Second
		}
	case "elapse":
		w.Now = w.Now.Add(w.duration(args[0]))
	case "evict":
		w.Eviction = &plan.Eviction{Message: "no memory", Grace: w.duration(args[0]), Disrupts: true}
	case "delete":
		w.Pod.DeletionTimestamp, w.Sleep.DeletedAt = &metav1.Time{Time: w.Now}, w.Now
		w.parse(args, &w.Pod.DeletionGracePeriodSeconds)
	case "idle":
		w.Sleep.ClientsIdle = new(w.duration(args[0]))
	case "setup":
		w.SetupErr = setupErrors[args[0]]
	case "sleep":
		w.Pod.Annotations = map[string]string{podsleep.Annotation: "1m"}
		w.Sleep = plan.Sleep{Supported: true, WakeBegan: w.Now, Record: map[string]plan.Sleeper{}}
		w.Sleep.Phase = map[string]plan.SleepPhase{"Asleep": plan.Asleep, "Waking": plan.Waking}[args[0]]
		for name, l := range w.Latest() {
			w.Sleep.Record[name] = plan.Sleeper{Attempt: l.Attempt, CreatedAt: l.CreatedAt}
		}
	default:
		w.t.Fatalf("unknown command %q", command)
	}
}

func (w *world) newPod(policy corev1.RestartPolicy, containers []string) {
	spec := corev1.PodSpec{RestartPolicy: policy}
	for _, word := range containers {
		c := corev1.Container{Name: word[strings.Index(word, ":")+1:], Image: "img"}
		if strings.HasPrefix(word, "sidecar:") {
			c.RestartPolicy = new(corev1.ContainerRestartPolicyAlways)
		}
		if c.Name == word {
			spec.Containers = append(spec.Containers, c)
		} else {
			spec.InitContainers = append(spec.InitContainers, c)
		}
	}
	w.Observed = plan.Observed{
		Pod: &corev1.Pod{Spec: spec}, Now: epoch, StartTime: &metav1.Time{Time: epoch}, Probes: map[string]plan.Probe{},
		Found: true, Sandbox: runtime.Sandbox{Ready: true},
		Backoff: func(*corev1.Container, time.Time) (time.Duration, time.Duration) { return 0, 0 },
	}
}

func (w *world) instance(id string, words []string) {
	c := runtime.Container{ID: id, Name: id[:len(id)-1], Attempt: int(id[len(id)-1] - '0'), CreatedAt: w.Now}
	c.Hash = podspec.Hash(&corev1.Container{Name: c.Name, Image: "img"})
	delete(w.Probes, id)
	for _, word := range words {
		switch word {
		case "running":
			c.State = runtime.Running
		case "succeeded":
			c.State = runtime.Exited
		case "failed":
			c.State, c.ExitCode = runtime.Exited, 1
		case "placeholder":
			c.ID = ""
		case "former":
			c.Former = true
		case "old-image":
			c.Hash = "other"
		case "old-agent": // It stored no pod-level limits.
			c.Requirements = "{}"
		case "starting":
			w.Probes[id] = plan.Probe{}
		case "unhealthy":
			w.Probes[id] = plan.Probe{Started: true, Failed: "Liveness"}
		default:
			w.t.Fatalf("unknown word %q", word)
		}
	}
	others := slices.DeleteFunc(w.Containers, func(other runtime.Container) bool { return other.ID == id })
	w.Containers = append(others, c)
}

// query returns "" if the command prints nothing.
func (w *world) query(command string, args []string) string {
	switch command {
	case "decide":
		w.Done = plan.Step(slices.Index(steps, append(args, "Allocate")[0]))
		return w.describe(plan.Decide(&w.Observed))
	case "unhealthy":
		a := w.Actions()
		w.RestartUnhealthy(a)
		return w.describe(plan.Plan{Step: plan.Run, Actions: a}) + "\n  " + a.Stop[0].Message
	case "steady":
		return fmt.Sprint("steady: ", w.Steady())
	case "wake":
		again, problem := w.WakeResult(args[0] == "listening")
		return fmt.Sprintf("check again in %s, problem %q", again, problem)
	case "order":
		var groups []string
		for _, group := range plan.TerminationOrder(w.Pod, w.Containers) {
			groups = append(groups, ids(group))
		}
		return strings.Join(groups, ", then ")
	}
	return ""
}

func ids(instances []runtime.Container) string {
	var out []string
	for _, c := range instances {
		out = append(out, c.ID)
	}
	return strings.Join(out, " ")
}

func (w *world) describe(p plan.Plan) string {
	parts := []string{steps[p.Step]}
	add := func(when bool, format string, args ...any) {
		if when {
			parts = append(parts, fmt.Sprintf(format, args...))
		}
	}
	add(len(p.Instances) > 0, "%s", ids(p.Instances))
	add(p.Restarts != nil, "attempts %v", p.Restarts)
	add(p.Grace > 0, "grace %s", p.Grace)
	add(p.Delay > 0, "delay %s", p.Delay)
	add(!p.Deadline.IsZero(), "for %s", p.Deadline.Sub(w.Now))
	add(!p.GraceBegan.IsZero(), "within the grace period")
	if a := p.Actions; a != nil {
		add(len(a.Remove) > 0, "remove %s", ids(a.Remove))
		for _, s := range a.Stop {
			add(true, "stop %s", s.Name)
		}
		for _, r := range a.Resize {
			add(r.From != r.To, "resize %s", r.ID)
			add(r.From == r.To, "store the size of %s", r.ID)
		}
		for _, s := range a.Start {
			add(true, "start %s%d", s.Container.Name, s.Attempt)
		}
		for _, name := range slices.Sorted(maps.Keys(a.BackOffs)) {
			add(true, "back off %s", name)
		}
		add(a.Again > 0, "again in %s", a.Again)
		add(w.Resizes(a), "resizing")
		add(a.Initialized, "initialized")
		add(a.Finished, "finished")
	}
	out := strings.Join(parts, ", ")
	for _, detail := range []any{p.Event, p.Failure, p.Eviction} {
		if v := reflect.ValueOf(detail); !v.IsNil() {
			out += fmt.Sprintf("\n  %s %+v", v.Elem().Type().Name(), v.Elem())
		}
	}
	return out
}
