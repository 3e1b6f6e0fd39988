package diagnosis_test

import (
	"cmp"
	"fmt"
	"iter"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apimeta "k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/scheme"
	apiregistrationv1 "k8s.io/kube-aggregator/pkg/apis/apiregistration/v1"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/internal/model/composerole"
	"github.com/musterhq/muster/internal/model/imagevolume"
	"github.com/musterhq/muster/internal/model/nodefeatures"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis/health"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis/uptime"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

var now = time.Date(2030, 1, 10, 12, 0, 0, 0, time.UTC)

// cluster is a diagnosis.Source.
type cluster struct {
	items map[string][]*item
	// denied has resources that the caller may not list. only, if set, is the caller's one namespace.
	denied []string
	only   string
	// reader is set for a caller who may change nothing, and is no administrator.
	reader bool

	others    []*viewv1.Problem
	dismissed map[diagnosis.Dismissal]bool
	drift     []diagnosis.Drift
	measured  diagnosis.Measurements
	silent    []string
	uptime    uptime.Summary
	// throttled is the share of throttled periods of all containers.
	throttled float64
	// activity is by pod.
	activity map[string]diagnosis.Activity
	// listeners has the listening sockets of the pods that can be inspected, and logs has their logs.
	listeners, logs map[string][]string
}

type item struct {
	summary diagnosis.Summary
	object  metav1.Object
}

func (i *item) Summary() diagnosis.Summary { return i.summary }
func (i *item) Object() metav1.Object      { return i.object }

// custom is a custom resource.
type custom struct{ *unstructured.Unstructured }

func (c custom) Content() (map[string]any, error) { return c.Object, nil }

func (c *cluster) MayList(resource, namespace string) bool {
	return !slices.Contains(c.denied, resource) && (c.only == "" || c.only == namespace)
}

func (c *cluster) May(verb, resource, namespace, _ string) bool {
	return c.MayList(resource, namespace) && (!c.reader || verb == "get" || verb == "list")
}

func (c *cluster) Admin() bool               { return c.only == "" && !c.reader }
func (c *cluster) Others() []*viewv1.Problem { return c.others }

func (c *cluster) Dismissed() map[diagnosis.Dismissal]bool { return c.dismissed }

func (c *cluster) Uptime() uptime.Summary { return c.uptime }

func (c *cluster) Measurements() (diagnosis.Measurements, []string) { return c.measured, c.silent }
func (c *cluster) Log(log diagnosis.Log) []string                   { return c.logs[log.Pod+log.Workload.Name] }
func (c *cluster) Throttled(diagnosis.PodContainer) float64         { return c.throttled }

func (c *cluster) Activity(p diagnosis.Period) diagnosis.Activity { return c.activity[p.Run.Pod] }

func (c *cluster) Port(p diagnosis.PodPort) diagnosis.PortState {
	listeners, ok := c.listeners[p.Pod]
	switch {
	case !ok:
		return diagnosis.PortState{Silent: slices.Contains(c.silent, p.Node)}
	case slices.Contains(listeners, fmt.Sprint("0.0.0.0:", p.Port)):
		return diagnosis.PortState{At: now}
	}
	return diagnosis.PortState{At: now, Refusal: &agentv1.Refusal{Listeners: listeners}}
}

func (c *cluster) Items(resource, namespace string) iter.Seq[diagnosis.Item] {
	if !slices.Contains(diagnosis.Resources(), resource) {
		panic("undeclared resource " + resource)
	}
	return func(yield func(diagnosis.Item) bool) {
		for _, it := range c.items[resource] {
			if ns := it.summary.Namespace; (namespace == "" || ns == "" || ns == namespace) && c.MayList(resource, ns) && !yield(it) {
				return
			}
		}
	}
}

func (c *cluster) Get(resource, namespace, name string) metav1.Object {
	for _, it := range c.items[resource] {
		if it.summary.Namespace == namespace && it.summary.Name == name {
			return it.object
		}
	}
	return nil
}

func (c *cluster) Prefixed(resource, namespace, prefix string, accept func(string) bool) (found []metav1.Object) {
	for _, it := range c.items[resource] {
		suffix, hasPrefix := strings.CutPrefix(it.summary.Name, prefix)
		if it.summary.Namespace == namespace && hasPrefix && accept(suffix) {
			found = append(found, it.object)
		}
	}
	return found[max(len(found)-100, 0):]
}

var ago = regexp.MustCompile(`@[0-9hms-]+`)

// parse reads objects of the form "APIVERSION KIND NAMESPACE/NAME YAML", where @5m is five minutes ago. The
// field "meta" is merged into the metadata. An object is an hour old by default.
func parse(tb testing.TB, objects ...string) *cluster {
	tb.Helper()
	c := &cluster{items: map[string][]*item{}}
	for _, text := range objects {
		words := strings.SplitN(text, " ", 4)
		body := ago.ReplaceAllStringFunc(words[3], func(d string) string {
			age, err := time.ParseDuration(d[1:])
			if err != nil {
				tb.Fatal(err)
			}
			return `"` + now.Add(-age).Format(time.RFC3339) + `"`
		})
		u := &unstructured.Unstructured{}
		if err := yaml.UnmarshalStrict([]byte("{"+body+"}"), &u.Object); err != nil {
			tb.Fatalf("%s: %v", text, err)
		}
		u.Object["metadata"] = cmp.Or[any](u.Object["meta"], map[string]any{})
		delete(u.Object, "meta")
		namespace, name, _ := strings.Cut(words[2], "/")
		u.SetAPIVersion(words[0])
		u.SetKind(words[1])
		u.SetNamespace(namespace)
		u.SetName(name)
		if created := u.GetCreationTimestamp(); created.IsZero() {
			u.SetCreationTimestamp(metav1.NewTime(now.Add(-time.Hour)))
		}
		resource, _ := apimeta.UnsafeGuessKindToResource(u.GroupVersionKind())
		c.add(strings.Replace(resource.GroupResource().String(), "gatewaies", "gateways", 1), typed(tb, u))
	}
	c.sort()
	return c
}

func typed(tb testing.TB, u *unstructured.Unstructured) metav1.Object {
	tb.Helper()
	obj, err := scheme.Scheme.New(u.GroupVersionKind())
	if u.GetKind() == "APIService" {
		obj = &apiregistrationv1.APIService{}
	} else if err != nil {
		return custom{u}
	}
	raw, err := u.MarshalJSON()
	if err == nil {
		err = yaml.UnmarshalStrict(raw, obj)
	}
	if err != nil {
		tb.Fatalf("%s: %v", u.GetName(), err)
	}
	return obj.(interface {
		metav1.Object
		runtime.Object
	})
}

func (c *cluster) add(resource string, obj metav1.Object) {
	s := diagnosis.Summary{Namespace: obj.GetNamespace(), Name: obj.GetName(), Labels: labels.Set(obj.GetLabels())}
	if _, isCustom := obj.(custom); !isCustom {
		s.Health, _ = health.Of(obj.(registry.Object))
	}
	if owner := metav1.GetControllerOf(obj); owner != nil {
		s.OwnerKind, s.OwnerName = owner.Kind, owner.Name
	}
	if node, ok := obj.(*corev1.Node); ok {
		s.Level = nodefeatures.Level(node)
	}
	if pod, ok := obj.(*corev1.Pod); ok {
		s.Node, s.Created = pod.Spec.NodeName, pod.CreationTimestamp.Unix()
		hidden, _ := imagevolume.Hiding(pod)
		s.HidesVolume = hidden != ""
		s.MayHaveCompleted = composerole.MayHaveCompleted(pod)
		for _, status := range pod.Status.ContainerStatuses {
			if exit := status.LastTerminationState.Terminated; exit != nil {
				s.Restarted = max(s.Restarted, exit.FinishedAt.Unix())
			}
		}
	}
	c.items[resource] = append(c.items[resource], &item{s, obj})
}

func (c *cluster) sort() {
	for _, items := range c.items {
		slices.SortFunc(items, func(a, b *item) int {
			return cmp.Or(cmp.Compare(a.summary.Namespace, b.summary.Namespace), cmp.Compare(a.summary.Name, b.summary.Name))
		})
	}
}

// render returns one line for each problem.
func render(response *viewv1.WatchProblemsResponse) (lines []string) {
	for _, p := range response.GetProblems() {
		var affected []string
		for _, r := range p.GetAffected() {
			affected = append(affected, r.GetKind()+"/"+r.GetName())
		}
		lines = append(lines, fmt.Sprintf("%s %s %s/%s %v | %s | %s | %s", strings.TrimPrefix(p.GetHealth().String(), "HEALTH_"), p.GetCause(),
			p.GetSubject().GetResource(), p.GetSubject().GetName(), affected, p.GetTitle(), p.GetExplanation(), p.GetCommand()))
	}
	return lines
}

// expect compares problems with patterns, in which … matches any text. A pattern may omit the end of its line.
func expect(t *testing.T, response *viewv1.WatchProblemsResponse, want ...string) {
	t.Helper()
	got := render(response)
	if !slices.EqualFunc(got, want, func(line, pattern string) bool {
		return regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(pattern), "…", ".*")).MatchString(line)
	}) {
		t.Errorf("got:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	for _, p := range response.GetProblems() {
		if p.GetId() == "" || p.GetNextStep() == "" || p.GetExplanation() == "" {
			t.Errorf("incomplete problem: %v", p)
		}
	}
}

// pod returns a pod of the Deployment that its name begins with. meta and spec are additional fields.
func pod(name, meta, spec, status string) string {
	app, _, _ := strings.Cut(name, "-")
	if !strings.Contains(spec, "containers:") {
		spec += `containers: [{name: app, image: "shop/app:2", readinessProbe: {}, ports: [{name: http, containerPort: 8080}],
			resources: {limits: {memory: 64Mi}, requests: {cpu: "4"}}}],`
	}
	return fmt.Sprintf(`v1 Pod shop/%s meta: {%s labels: {app: %s, pod-template-hash: h},
		ownerReferences: [{apiVersion: apps/v1, kind: ReplicaSet, name: %[3]s-h, controller: true}]},
		spec: {%[4]s restartPolicy: Always}, status: {%s}`, name, meta, app, spec, status)
}

func jobPod(name, status string) string {
	return fmt.Sprintf(`v1 Pod shop/%s-x meta: {labels: {batch.kubernetes.io/job-name: %[1]s}, ownerReferences: [{apiVersion: batch/v1, kind: Job, name: %[1]s, controller: true}]},
		spec: {nodeName: n1, containers: [{name: app}]}, status: {%s}`, name, status)
}

func event(kind, name, reason, message string) string {
	return fmt.Sprintf(`v1 Event shop/%s.%s type: Warning, involvedObject: {kind: %s, name: %[1]s}, reason: %[2]s, message: %[4]q, firstTimestamp: @5m, lastTimestamp: @5s`,
		name, reason, kind, message)
}

func service(name, selector string) string {
	return fmt.Sprintf(`v1 Service shop/%s spec: {selector: {%s}, ports: [{name: http, port: 80, targetPort: 8080}]}`, name, selector)
}

func ingress(service string, port int) string {
	return fmt.Sprintf(`networking.k8s.io/v1 Ingress shop/site spec: {tls: [{secretName: tls}], rules: [{http: {paths: [{backend: {service: {name: %s, port: {number: %d}}}}]}}]}`, service, port)
}

func node(name, conditions string) string {
	return fmt.Sprintf(`v1 Node /%s status: {allocatable: {cpu: "8", memory: 8Gi}, conditions: [%s]}`, name, conditions)
}

func waiting(reason, message string) string {
	return fmt.Sprintf(`phase: Pending, containerStatuses: [{name: app, state: {waiting: {reason: %s, message: %q}}}]`, reason, message)
}

func unschedulable(message string) string {
	return fmt.Sprintf(`phase: Pending, conditions: [{type: PodScheduled, status: "False", reason: Unschedulable, message: %q}]`, message)
}

func crashed(exit string) string {
	return `phase: Running, containerStatuses: [{name: app, restartCount: 12, state: {waiting: {reason: CrashLoopBackOff}},
		lastState: {terminated: {startedAt: @65s, finishedAt: @1m, ` + exit + `}}}]`
}

// restarted is the status of a ready pod whose container exited after five seconds.
func restarted(started, exit string) string {
	return ready + `, containerStatuses: [{name: app, ready: true, restartCount: 12, state: {running: {startedAt: ` + started + `}},
		lastState: {terminated: {startedAt: @305s, finishedAt: @5m, ` + exit + `}}}]`
}

func unready(started string) string {
	return `phase: Running, conditions: [{type: Ready, status: "False"}], containerStatuses: [{name: app, state: {running: {startedAt: ` + started + `}}}]`
}

const (
	onNode   = "nodeName: n1,"
	young    = "creationTimestamp: @5s,"
	ready    = `phase: Running, conditions: [{type: Ready, status: "True"}]`
	lost     = `phase: Running, conditions: [{type: Ready, status: "False", reason: NodeNotReady, lastTransitionTime: @1m}]`
	nodeUp   = `{type: Ready, status: "True"}`
	nodeDown = `{type: Ready, status: Unknown, lastTransitionTime: @1m}`
	mounts   = onNode + "volumes: [{name: v, configMap: {name: settings, items: [{key: a.conf, path: a}]}}],"
	claims   = "volumes: [{name: v, persistentVolumeClaim: {claimName: data}}],"
)
