package readiness

import (
	"fmt"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"
)

func TestEvaluate(t *testing.T) {
	for text, want := range map[string]string{
		"{apiVersion: v1, kind: ConfigMap}": "ready",
		"{apiVersion: batch/v1, kind: Job, spec: {completions: 2}, status: {startTime: '2026-01-01T00:00:00Z', succeeded: 1}}":                                                                                                                   "waiting: Completed: 1/2",
		"{apiVersion: batch/v1, kind: Job, status: {conditions: [{type: Complete, status: 'True'}]}}":                                                                                                                                            "ready",
		"{apiVersion: batch/v1, kind: Job, status: {conditions: [{type: Failed, status: 'True', message: too often}]}}":                                                                                                                          "terminal: the job has failed: too often",
		"{apiVersion: batch/v1, kind: Job, spec: {suspend: true}}":                                                                                                                                                                               "ready",
		"{apiVersion: v1, kind: Pod, status: {phase: Failed}}":                                                                                                                                                                                   "terminal: the pod has failed",
		"{apiVersion: v1, kind: Pod, status: {phase: Running, containerStatuses: [{name: a, state: {waiting: {reason: CrashLoopBackOff}}}]}}":                                                                                                    "waiting: Containers in CrashLoop state: a",
		"{apiVersion: v1, kind: ReplicationController, spec: {replicas: 2}, status: {readyReplicas: 1}}":                                                                                                                                         "waiting: Ready: 1/2",
		"{apiVersion: apps/v1, kind: Deployment, metadata: {generation: 1}, spec: {replicas: 2}, status: {observedGeneration: 1, replicas: 1}}":                                                                                                  "waiting: Replicas: 1/2",
		"{apiVersion: apps/v1, kind: Deployment, status: {conditions: [{type: Progressing, status: 'False', reason: ProgressDeadlineExceeded}]}}":                                                                                                "terminal: Progress deadline exceeded",
		"{apiVersion: example.com/v1, kind: Toy}":                                                                                                                                                                                                "ready",
		"{apiVersion: example.com/v1, kind: Toy, status: {conditions: [{type: Ready, status: 'False', message: it is built}]}}":                                                                                                                  "waiting: it is built",
		"{apiVersion: example.com/v1, kind: Toy, status: {conditions: [{type: Available, status: 'False', message: 0 of 1}]}}":                                                                                                                   "waiting: 0 of 1",
		"{apiVersion: example.com/v1, kind: Toy, status: {conditions: [{type: Available, status: 'False'}, {type: Ready, status: 'True'}]}}":                                                                                                     "ready",
		"{apiVersion: example.com/v1, kind: Toy, status: {conditions: [{type: Stalled, status: 'True', message: no such color}]}}":                                                                                                               "terminal: no such color",
		"{apiVersion: example.com/v1, kind: Toy, metadata: {generation: 2}, status: {observedGeneration: 1}}":                                                                                                                                    "waiting: Toy generation is 2, but latest observed generation is 1",
		"{apiVersion: apps/v1, kind: Deployment, metadata: {generation: 1}, spec: {paused: true}, status: {observedGeneration: 1}}":                                                                                                              "ready",
		"{apiVersion: apps/v1, kind: DaemonSet, metadata: {generation: 2}, spec: {updateStrategy: {type: OnDelete}}, status: {observedGeneration: 2, desiredNumberScheduled: 2, currentNumberScheduled: 2, numberReady: 2, numberAvailable: 2}}": "ready",
		"{apiVersion: apps/v1, kind: DaemonSet, metadata: {generation: 1}, spec: {updateStrategy: {type: OnDelete}}, status: {observedGeneration: 1, desiredNumberScheduled: 2, numberAvailable: 1}}":                                            "waiting: Available: 1/2",
		"{apiVersion: apps/v1, kind: StatefulSet, metadata: {generation: 1}, spec: {replicas: 2, updateStrategy: {type: OnDelete}}}":                                                                                                             "waiting: its controller has not observed the change yet",
		"{apiVersion: apps/v1, kind: StatefulSet, metadata: {generation: 1}, spec: {replicas: 2, updateStrategy: {type: OnDelete}}, status: {observedGeneration: 1, readyReplicas: 1}}":                                                          "waiting: Ready: 1/2",
		"{apiVersion: v1, kind: Service, spec: {type: LoadBalancer, clusterIP: 10.96.0.1}}":                                                                                                                                                      "waiting: the load balancer has no address yet",
		"{apiVersion: v1, kind: Service, spec: {type: LoadBalancer, clusterIP: 10.96.0.1}, status: {loadBalancer: {ingress: [{ip: 192.0.2.1}]}}}":                                                                                                "ready",
		"{apiVersion: batch/v1, kind: Job, spec: {parallelism: 3}, status: {startTime: '2026-01-01T00:00:00Z', succeeded: 1}}":                                                                                                                   "waiting: Completed: 1/3",
		"{apiVersion: example.com/v1, kind: Toy, metadata: {generation: 2}, status: {conditions: [{type: Ready, status: 'True', observedGeneration: 1}]}}":                                                                                       "waiting: its operator has not observed the change yet",
		"{apiVersion: example.com/v1, kind: Toy, status: {conditions: [{type: Ready, status: 'False', reason: Painting}]}}":                                                                                                                      "waiting: Painting",
		"{apiVersion: example.com/v1, kind: Toy, status: {conditions: {Ready: {status: 'False'}}}}":                                                                                                                                              "ready",
		"{apiVersion: apiregistration.k8s.io/v1, kind: APIService, status: {conditions: [{type: Available, status: 'False', message: no answer}]}}":                                                                                              "waiting: no answer",
	} {
		u := &unstructured.Unstructured{}
		raw, err := yaml.YAMLToJSON([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		if err := u.UnmarshalJSON(raw); err != nil {
			t.Fatal(err)
		}
		v := evaluate(u)
		got := []string{"waiting", "ready", "terminal"}[v.state]
		if v.why != "" {
			got = fmt.Sprint(got, ": ", v.why)
		}
		if got != want {
			t.Errorf("%s\nis %s; want %s", text, got, want)
		}
	}
}
