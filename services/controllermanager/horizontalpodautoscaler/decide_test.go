package horizontalpodautoscaler_test

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	autoscalingv1 "k8s.io/api/autoscaling/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	metricsv1beta1 "k8s.io/metrics/pkg/apis/metrics/v1beta1"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/podsleep"
	"github.com/musterhq/muster/services/controllermanager/horizontalpodautoscaler"
)

var now = time.Date(2026, 11, 22, 12, 0, 0, 0, time.UTC)

// observe makes pods that each ask for 100m of CPU and 100Mi of memory. A word is how many
// thousandths of a core a pod uses and how many Mi, after what is special about it: "50",
// "new:200", "unready:10", "pending", "missing", "failed", "done", "going:90", "sleeping".
func observe(hpa, pods string, replicas int32) horizontalpodautoscaler.Observed {
	o := horizontalpodautoscaler.Observed{
		Autoscaler: &autoscalingv2.HorizontalPodAutoscaler{Namespace: "default", Name: "web", Generation: 3}, Now: now,
		Scale: &autoscalingv1.Scale{Spec: autoscalingv1.ScaleSpec{Replicas: replicas}, Status: autoscalingv1.ScaleStatus{Selector: "app=web"}},
	}
	if err := yaml.UnmarshalStrict([]byte(hpa), &o.Autoscaler.Spec); err != nil {
		panic(err)
	}
	var used []*metricsv1beta1.PodMetrics
	for i, word := range strings.Fields(pods) {
		state, amount, special := strings.Cut(word, ":")
		if !special && state[0] <= '9' {
			state, amount = "", word
		}
		started, ready := now.Add(-time.Hour), corev1.PodCondition{Type: corev1.PodReady, Status: corev1.ConditionTrue, LastTransitionTime: metav1.NewTime(now.Add(-time.Hour))}
		asked := corev1.ResourceList{"cpu": resource.MustParse("100m"), "memory": resource.MustParse("100Mi")}
		pod := &corev1.Pod{
			Namespace: "default", Name: fmt.Sprint("p", i), Labels: map[string]string{"app": "web"},
			Spec:   corev1.PodSpec{Containers: []corev1.Container{{Name: "main", Resources: corev1.ResourceRequirements{Requests: asked}}}},
			Status: corev1.PodStatus{Phase: corev1.PodRunning},
		}
		switch state {
		case "new":
			started, ready.LastTransitionTime = now.Add(-12*time.Second), metav1.NewTime(now.Add(-10*time.Second))
		case "unready":
			started, ready.Status = now.Add(-time.Minute), corev1.ConditionFalse
		case "pending":
			pod.Status.Phase = corev1.PodPending
		case "failed":
			pod.Status.Phase = corev1.PodFailed
		case "done":
			pod.Status.Phase = corev1.PodSucceeded
		case "going":
			pod.DeletionTimestamp = &metav1.Time{Time: now}
		}
		pod.Status.StartTime, pod.Status.Conditions = &metav1.Time{Time: started}, []corev1.PodCondition{ready}
		if c, ok := map[string]corev1.PodCondition{
			"sleeping": {Status: corev1.ConditionTrue},
			"waking":   {Status: corev1.ConditionTrue, Reason: podsleep.ReasonWaking},
			"woken":    {Status: corev1.ConditionFalse, Reason: podsleep.ReasonAwake, LastTransitionTime: metav1.NewTime(now.Add(-5 * time.Second))},
			"awake":    {Status: corev1.ConditionFalse, Reason: podsleep.ReasonAwake, LastTransitionTime: metav1.NewTime(now.Add(-time.Minute))},
		}[state]; ok {
			c.Type = podsleep.Condition
			pod.Status.Conditions = append(pod.Status.Conditions, c)
		}
		o.Pods = append(o.Pods, pod)
		if amount != "" {
			used = append(used, &metricsv1beta1.PodMetrics{
				Name: pod.Name, Timestamp: metav1.NewTime(now), Window: metav1.Duration{Duration: 4 * time.Second},
				Containers: []metricsv1beta1.ContainerMetrics{{Name: "main", Usage: corev1.ResourceList{
					"cpu": resource.MustParse(amount + "m"), "memory": resource.MustParse(amount + "Mi"),
				}}},
			})
		}
	}
	o.Usage = func(labels.Selector) ([]*metricsv1beta1.PodMetrics, error) { return used, nil }
	o.Read = func(*autoscalingv2.MetricSpec, labels.Selector) (horizontalpodautoscaler.Reading, error) {
		return horizontalpodautoscaler.Reading{}, errors.New("no such metric")
	}
	return o
}

// outcome tells how many replicas there will be and what the conditions say.
func outcome(o horizontalpodautoscaler.Observed, plan horizontalpodautoscaler.Plan) string {
	replicas := o.Scale.Spec.Replicas
	if plan.Replicas != nil {
		replicas = *plan.Replicas
	}
	out := []string{strconv.Itoa(int(replicas))}
	for _, c := range plan.Status.Conditions {
		if c.Type != autoscalingv2.ScaledToZero {
			out = append(out, c.Reason)
		}
	}
	return strings.Join(out, " ")
}

const (
	half     = `{maxReplicas: 10, metrics: [{type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 50}}}]`
	rescaled = " SucceededRescale ValidMetricFound DesiredWithinRange"
	stays    = " ReadyForNewScale ValidMetricFound DesiredWithinRange"
)

func TestDecide(t *testing.T) {
	tests := []struct {
		name, spec, pods string
		replicas         int32
		want             string
	}{
		{"the target", half + "}", "50 50", 2, "2" + stays},
		{"nearly the target", half + "}", "55 54", 2, "2" + stays},
		{"a bit more", half + "}", "58 58", 2, "3" + rescaled},
		{"much more", half + "}", "250 250", 2, "6 SucceededRescale ValidMetricFound ScaleUpLimit"},
		{"more than there may be", half + "}", "250 250 250 250 250 250", 6, "10 SucceededRescale ValidMetricFound TooManyReplicas"},
		{"less", half + "}", "10 10 10 10", 4, "1" + rescaled},
		{"less than there must be", half + ", minReplicas: 2}", "10 10 10 10", 4, "2 SucceededRescale ValidMetricFound TooFewReplicas"},
		{"too few", half + ", minReplicas: 3}", "50", 1, "3 SucceededRescale"},
		{"too many", half + "}", "50", 12, "10 SucceededRescale"},
		{"none", half + "}", "", 0, "0 SucceededGetScale ScalingDisabled"},
		{"memory", `{maxReplicas: 10, metrics: [{type: Resource, resource: {name: memory, target: {type: AverageValue, averageValue: 50Mi}}}]}`, "100 110", 2, "5" + rescaled},
		{"100 TiB", `{maxReplicas: 90, metrics: [{type: Resource, resource: {name: memory, target: {type: Utilization, averageUtilization: 50}}}]}`, strings.Repeat("2000000 ", 50), 50,
			"90 SucceededRescale ValidMetricFound TooManyReplicas"},
		{"a container", `{maxReplicas: 10, metrics: [{type: ContainerResource, containerResource: {name: cpu, container: main, target: {type: Utilization, averageUtilization: 50}}}]}`, "100 100", 2, "4" + rescaled},
		{"a container that is not there", `{maxReplicas: 10, metrics: [{type: ContainerResource, containerResource: {name: cpu, container: no, target: {type: Utilization, averageUtilization: 50}}}]}`, "100", 1,
			"1 SucceededGetScale FailedGetContainerResourceMetric"},
		{"the greater of two", `{maxReplicas: 10, metrics: [{type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 80}}}, {type: Resource, resource: {name: memory, target: {type: Utilization, averageUtilization: 40}}}]}`,
			"80 80", 2, "4" + rescaled},
		// One that cannot be told may ask for more.
		{"another metric, and more", `{maxReplicas: 10, metrics: [{type: Pods, pods: {metric: {name: packets}, target: {type: AverageValue, averageValue: 1}}}, {type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 50}}}]}`,
			"100 100", 2, "4" + rescaled},
		{"another metric, and less", `{maxReplicas: 10, metrics: [{type: Pods, pods: {metric: {name: packets}, target: {type: AverageValue, averageValue: 1}}}, {type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 50}}}]}`,
			"10 10", 2, "2 SucceededGetScale FailedGetPodsMetric"},

		// From Kubernetes' tests of its replica calculator.
		{"starting ones are idle when it grows", half + "}", "100 pending unready:300", 3, "3" + stays},
		{"starting ones do not count when it shrinks", half + "}", "20 20 20 pending", 4, "2" + rescaled},
		{"missing ones are idle when it grows", half + "}", "100 100 missing", 3, "4" + rescaled},
		{"missing ones are busy when it shrinks", half + "}", "10 10 10 missing", 4, "3" + rescaled},
		{"missing ones do not turn it round", half + "}", "40 missing", 2, "2" + stays},
		{"failed and deleted ones do not count", half + "}", "100 failed:0 going:0", 1, "2" + rescaled},
		{"only starting ones", half + "}", "pending unready:5", 2, "2 SucceededGetScale FailedGetResourceMetric"},
		{"completed ones do not count", half + "}", "20 20 20 done", 3, "2" + rescaled},
		{"sleeping pods are idle", half + "}", "10 sleeping sleeping sleeping", 4, "1" + rescaled},
		{"all pods sleep", half + "}", "sleeping sleeping", 2, "1 SucceededRescale ValidMetricFound TooFewReplicas"},
		{"the last sample of a sleeping pod is ignored", half + "}", "100 sleeping:100", 2, "2" + stays},
		{"a waking pod is not idle", half + "}", "50 waking:0", 2, "2" + stays},
		{"the CPU usage of a wake is not load", half + "}", "50 woken:900", 2, "2" + stays},
		{"the only pod has just woken", half + "}", "woken:900", 1, "1" + stays},
		{"the only pod has woken and has no sample", half + "}", "woken", 1, "1" + stays},
		{"the load after a wake counts", half + "}", "awake:100", 1, "2" + rescaled},
		// A rollout has more pods than replicas, and who has just scaled up has fewer.
		{"less to do during a rollout", half + "}", "40 40 40", 2, "2" + stays},
		{"more to do before there are more", half + ", behavior: {scaleDown: {stabilizationWindowSeconds: 0, policies: [{type: Percent, value: 100, periodSeconds: 15}]}}}", "60 60", 8, "8" + stays},
		// The CPU usage of pods that have just become ready asks for no replicas.
		{"new ones are idle when it grows", half + "}", "80 80 new:80 new:80 new:20", 5, "5" + stays},
		{"old ones need more despite new ones", half + "}", "150 150 new:900", 3, "6" + rescaled},
		{"a busy start", half + "}", "50 50 new:900", 3, "3" + stays},
		{"a busy start after a scale-up", half + "}", "240 new:240 new:240 new:240 new:240", 5, "5" + stays},
		{"the memory of new ones counts", strings.Replace(half, "cpu", "memory", 1) + "}", "100 new:100", 2, "4" + rescaled},
		{"new ones are not forgotten when it shrinks", half + "}", "40 40 new:40 new:40 new:40 new:40", 6, "6" + stays},

		{"tolerance", half + `, behavior: {scaleUp: {tolerance: 500m, policies: [{type: Pods, value: 4, periodSeconds: 15}]}}}`, "70 70", 2, "2" + stays},
		{"at most two more", half + `, behavior: {scaleUp: {policies: [{type: Pods, value: 2, periodSeconds: 15}, {type: Percent, value: 10, periodSeconds: 15}]}}}`, "200 200", 2,
			"4 SucceededRescale ValidMetricFound ScaleUpLimit"},
		{"the smaller step", half + `, behavior: {scaleUp: {selectPolicy: Min, policies: [{type: Pods, value: 2, periodSeconds: 15}, {type: Percent, value: 10, periodSeconds: 15}]}}}`, "200 200", 2,
			"3 SucceededRescale ValidMetricFound ScaleUpLimit"},
		{"never smaller", half + `, behavior: {scaleDown: {selectPolicy: Disabled, policies: [{type: Pods, value: 2, periodSeconds: 15}]}}}`, "10 10", 2, "2 ReadyForNewScale ValidMetricFound ScaleDownLimit"},
		{"no limit", half + `, behavior: {scaleUp: {policies: [{type: Pods, value: 2147483647, periodSeconds: 15}]}}}`, "200 200", 2, "8" + rescaled},
		{"no limit in percent", half + `, behavior: {scaleUp: {policies: [{type: Percent, value: 2147483647, periodSeconds: 15}]}, scaleDown: {policies: [{type: Percent, value: 2147483647, periodSeconds: 15}]}}}`,
			"1 1 1 1", 4, "1" + rescaled},
		{"a tenth less", half + `, behavior: {scaleDown: {policies: [{type: Percent, value: 10, periodSeconds: 15}]}}}`, "1 1 1 1 1 1 1 1 1 1", 10, "9 SucceededRescale ValidMetricFound ScaleDownLimit"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			o := observe(tt.spec, tt.pods, tt.replicas)
			o.History.Recommendations = []horizontalpodautoscaler.Recommendation{{Replicas: 0, At: now.Add(-30 * time.Minute)}}
			plan := horizontalpodautoscaler.Decide(o)
			if got := outcome(o, plan); got != tt.want {
				t.Errorf("%s\nwant %s\n%+v", got, tt.want, plan.Status.Conditions)
			}
			if s := plan.Status; s.CurrentReplicas != tt.replicas || *s.ObservedGeneration != 3 {
				t.Errorf("status %+v", s)
			}
		})
	}
}

// The words are those of Kubernetes.
func TestMessages(t *testing.T) {
	o := observe(half+"}", "100", 1)
	plan := horizontalpodautoscaler.Decide(o)
	texts := func(plan horizontalpodautoscaler.Plan) string {
		var out []string
		for _, c := range plan.Status.Conditions {
			out = append(out, fmt.Sprintf("%s=%s %s: %s", c.Type, c.Status, c.Reason, c.Message))
		}
		for _, e := range plan.Events {
			out = append(out, fmt.Sprintf("%s %s: %s", e.Type, e.Reason, e.Message))
		}
		return strings.Join(out, "\n")
	}
	const rest = `
ScalingActive=True ValidMetricFound: the HPA was able to successfully calculate a replica count from cpu resource utilization (percentage of request)
ScalingLimited=False DesiredWithinRange: the desired count is within the acceptable range
`
	if got, want := texts(plan), `AbleToScale=True SucceededRescale: the HPA controller was able to update the target scale to 2`+rest+
		`ScaledToZero=False NotScaledToZero: the HPA controller did not scale the workload to zero
Normal SuccessfulRescale: New size: 2; reason: cpu resource utilization (percentage of request) above target`; got != want {
		t.Errorf("grown:\n%s\nwant\n%s", got, want)
	}
	if s := plan.Status; s.DesiredReplicas != 2 || !s.LastScaleTime.Time.Equal(now) || *s.CurrentMetrics[0].Resource.Current.AverageUtilization != 100 ||
		s.CurrentMetrics[0].Resource.Current.AverageValue.String() != "100m" {
		t.Errorf("status %+v", s)
	}
	refused := plan.Failed(errors.New("quota"))
	if got, want := texts(refused), `AbleToScale=False FailedUpdateScale: the HPA controller was unable to update the target scale: quota`+rest+
		`Warning FailedRescale: New size: 2; reason: cpu resource utilization (percentage of request) above target; error: quota`; got != want {
		t.Errorf("refused:\n%s\nwant\n%s", got, want)
	}
	if s := refused.Status; s.DesiredReplicas != 0 || s.LastScaleTime != nil || len(refused.History.Changes) != 0 {
		t.Errorf("refused: %+v, %+v", s, refused.History)
	}

	o.Usage = func(labels.Selector) ([]*metricsv1beta1.PodMetrics, error) { return nil, nil }
	if got, want := texts(horizontalpodautoscaler.Decide(o)), `AbleToScale=True SucceededGetScale: the HPA controller was able to get the target's current scale
ScalingActive=False FailedGetResourceMetric: the HPA was unable to compute the replica count: failed to get cpu utilization: unable to get metrics for resource cpu: no metrics returned from resource metrics API
Warning FailedGetResourceMetric: failed to get cpu utilization: unable to get metrics for resource cpu: no metrics returned from resource metrics API
Warning FailedComputeMetricsReplicas: invalid metrics (1 invalid out of 1), first error is: failed to get cpu resource metric value: failed to get cpu utilization: unable to get metrics for resource cpu: no metrics returned from resource metrics API`; got != want {
		t.Errorf("not measured:\n%s\nwant\n%s", got, want)
	}
	o.Others = map[string]labels.Selector{"another": labels.Everything(), "idle": labels.Nothing(), "one more": labels.Everything()}
	if got, want := texts(horizontalpodautoscaler.Decide(o)), "ScalingActive=False AmbiguousSelector: pods by selector app=web are controlled by more than one HPA (e.g. [default/another default/web])"; !strings.Contains(got, want) {
		t.Errorf("two for one:\n%s\nwant\n%s", got, want)
	}
	typo := observe(`{maxReplicas: 10, metrics: [{type: ContainerResource, containerResource: {name: cpu, container: nope, target: {type: Utilization, averageUtilization: 50}}}]}`, "new:50", 1)
	if got, want := texts(horizontalpodautoscaler.Decide(typo)), "container nope not found in Pod p0"; !strings.Contains(got, want) {
		t.Errorf("a container that is not there:\n%s\nwant\n%s", got, want)
	}
	o.ScaleErr = errors.New("gone")
	if got, want := texts(horizontalpodautoscaler.Decide(o)), `AbleToScale=False FailedGetScale: the HPA controller was unable to get the target's current scale: gone
Warning FailedGetScale: gone`; got != want {
		t.Errorf("no target:\n%s\nwant\n%s", got, want)
	}
}

// An autoscaler that looks every two seconds grows at once, and shrinks when nothing has asked for
// more for five minutes, or as the behaviour says.
func TestOverTime(t *testing.T) {
	tests := []struct {
		name, behavior string
		busy, idle     string // for a minute, then for ten
		want           string // when it changed
	}{
		{"usual", "", "100 100", "10 10", "0s 4, 5m58s 1"},
		{"steady for a while", `, behavior: {scaleUp: {stabilizationWindowSeconds: 10, policies: [{type: Pods, value: 1, periodSeconds: 15}]}, scaleDown: {stabilizationWindowSeconds: 60, policies: [{type: Pods, value: 1, periodSeconds: 30}]}}`,
			"100 100", "10 10", "10s 3, 26s 4, 1m58s 3, 2m28s 2, 2m58s 1"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			var memory horizontalpodautoscaler.History
			var changes []string
			replicas := int32(2)
			for at := time.Duration(0); at < 11*time.Minute; at += 2 * time.Second {
				// Each of the replicas has its part of what two have to do.
				total := map[bool]int32{true: 200, false: 20}[at < time.Minute]
				pods := strings.TrimSpace(strings.Repeat(fmt.Sprintf("%d ", total/replicas), int(replicas)))
				o := observe(half+tt.behavior+"}", pods, replicas)
				o.Now, o.History = now.Add(at), memory
				plan := horizontalpodautoscaler.Decide(o)
				memory = plan.History
				if plan.Replicas != nil {
					replicas = *plan.Replicas
					changes = append(changes, fmt.Sprint(at, " ", replicas))
				}
			}
			if got := strings.Join(changes, ", "); got != tt.want {
				t.Errorf("%s\nwant %s", got, tt.want)
			}
			if n := len(memory.Recommendations); n > 10 || !slices.IsSortedFunc(memory.Changes, func(a, b horizontalpodautoscaler.Change) int { return a.At.Compare(b.At) }) {
				t.Errorf("%d recommendations are remembered", n)
			}
		})
	}
}

// A program that starts in each pod looks like more load for some seconds. Only load that lasts
// adds a few replicas to many.
func TestShortPeak(t *testing.T) {
	var memory horizontalpodautoscaler.History
	var changes []string
	for at := time.Duration(0); at < time.Minute; at += 2 * time.Second {
		used := "50 "
		if at%(20*time.Second) < 6*time.Second || at >= 40*time.Second {
			used = "60 "
		}
		o := observe(strings.Replace(half, "10", "20", 1)+"}", strings.Repeat(used, 10), 10)
		o.Now, o.History = now.Add(at), memory
		plan := horizontalpodautoscaler.Decide(o)
		memory = plan.History
		if plan.Replicas != nil {
			changes = append(changes, fmt.Sprint(at, " ", *plan.Replicas))
			break
		}
	}
	if got := fmt.Sprint(changes); got != "[48s 12]" {
		t.Errorf("it grew at %s, where 40 s of peaks end in load that lasts", got)
	}
}

// What pods use of memory is no peak of some seconds, so it adds a few replicas at once, also
// beside CPU that asks for more.
func TestOnlyCPUScaleUpIsStabilized(t *testing.T) {
	const metric = `{type: Resource, resource: {name: %s, target: {type: Utilization, averageUtilization: %d}}}`
	cpu, memory := fmt.Sprintf(metric, "cpu", 50), fmt.Sprintf(metric, "memory", 55)
	for metrics, want := range map[string]string{
		cpu:                 "10 ScaleUpStabilized",
		memory:              "12 SucceededRescale",
		cpu + ", " + memory: "12 SucceededRescale",
	} {
		o := observe("{maxReplicas: 20, metrics: ["+metrics+"]}", strings.Repeat("65 ", 10), 10)
		o.History.Recommendations = []horizontalpodautoscaler.Recommendation{{Replicas: 10, At: now.Add(-2 * time.Second)}}
		if got := outcome(o, horizontalpodautoscaler.Decide(o)); !strings.HasPrefix(got, want) {
			t.Errorf("%s: %s, want %s", metrics, got, want)
		}
	}
}

func TestMissingRequestIsAFinding(t *testing.T) {
	o := observe(half+"}", "100", 1)
	o.Pods[0].Spec.Containers[0].Resources.Requests = nil
	e := horizontalpodautoscaler.Decide(o).Events[0]
	const message = "failed to get cpu utilization: missing request for cpu in container main of Pod p0"
	want := finding.Finding{Code: finding.CannotScale, Args: finding.Args{Fault: finding.MissingRequest, Detail: message}}
	if e.Message != message || finding.First(e.Findings) != want {
		t.Errorf("the event is %+v", e)
	}
}
