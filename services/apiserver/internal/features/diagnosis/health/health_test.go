package health_test

import (
	"errors"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis/health"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/customresource"
	"github.com/musterhq/muster/services/apiserver/internal/registry/kindtest"
)

func describe(obj registry.Object) string {
	h, word := health.Of(obj)
	return strings.TrimSpace(strings.ToLower(strings.TrimPrefix(h.String(), "HEALTH_")) + " " + word)
}

func checked(condition string) string {
	return `{metadata: {annotations: {muster.io/rollout: canary}}, status: {readyReplicas: 1, conditions: [{status: "True", ` + condition + `}]}}`
}

func TestBuiltInKinds(t *testing.T) {
	const ready = `{type: Ready, status: "True"}`
	for resource, cases := range map[string]map[string]string{
		"pods": {
			`{status: {phase: Running, conditions: [` + ready + `]}}`:                                                    "healthy Running",
			`{status: {phase: Running, containerStatuses: [{started: true, state: {running: {}}}]}}`:                     "degraded NotReady",
			`{status: {phase: Running, containerStatuses: [{started: false, state: {running: {}}}]}}`:                    "progressing Starting",
			`{status: {phase: Running, containerStatuses: [{state: {terminated: {exitCode: 137, reason: OOMKilled}}}]}}`: "failing OOMKilled",
			`{status: {phase: Pending, containerStatuses: [{state: {waiting: {reason: ContainerCreating}}}]}}`:           "progressing ContainerCreating",
			`{status: {phase: Pending, initContainerStatuses: [{state: {waiting: {reason: ImagePullBackOff}}}]}}`:        "failing Init:ImagePullBackOff",
			`{status: {phase: Pending, conditions: [{type: PodScheduled, status: "False", reason: Unschedulable}]}}`:     "failing Unschedulable",
			`{status: {phase: Failed, reason: Evicted}}`:                                                                 "failing Evicted",
			`{status: {phase: Succeeded}}`:                            "inactive Completed",
			`{metadata: {deletionTimestamp: "2026-01-01T00:00:00Z"}}`: "progressing Terminating",
		},
		"nodes": {
			`{status: {conditions: [{type: Ready, status: Unknown}]}}`:                      "failing NotReady",
			`{status: {conditions: [` + ready + `, {type: DiskPressure, status: "True"}]}}`: "degraded DiskPressure",
			`{spec: {unschedulable: true}, status: {conditions: [` + ready + `]}}`:          "inactive Cordoned",
		},
		"deployments.apps": {
			`{spec: {replicas: 0}}`: "inactive ScaledToZero",
			checked(`type: muster.io/Rollout, reason: Observing, message: Canary 10%`):                                          "progressing Canary 10%",
			checked(`type: Progressing, reason: RolloutAwaitingApproval`):                                                       "progressing Awaiting approval",
			checked(`type: muster.io/Rollout, reason: Promoting, message: Other words`):                                         "progressing Promoting",
			checked(`type: muster.io/Rollout, reason: Observing`):                                                               "progressing Observing",
			checked(`type: Stalled, reason: RolledBack`):                                                                        "degraded RolledBack",
			`{spec: {replicas: 2}, status: {replicas: 2, updatedReplicas: 2, readyReplicas: 2}}`:                                "healthy Ready",
			`{spec: {replicas: 2}, status: {replicas: 2, updatedReplicas: 2, readyReplicas: 1}}`:                                "degraded Degraded",
			`{spec: {replicas: 2}, status: {replicas: 2, updatedReplicas: 2}}`:                                                  "failing Unavailable",
			`{spec: {replicas: 2}, status: {replicas: 3, updatedReplicas: 1, readyReplicas: 2}}`:                                "progressing Updating",
			`{status: {replicas: 2, updatedReplicas: 1, readyReplicas: 1, conditions: [{type: Progressing, status: "False"}]}}`: "degraded Stalled",
		},
		"statefulsets.apps": {
			`{spec: {replicas: 2}, status: {readyReplicas: 2, updatedReplicas: 1, updateRevision: b}}`:                                                  "progressing Updating",
			`{spec: {replicas: 2, updateStrategy: {rollingUpdate: {partition: 1}}}, status: {readyReplicas: 2, updatedReplicas: 1, updateRevision: b}}`: "healthy Ready",
		},
		"daemonsets.apps": {`{}`: "inactive NoNodes", `{status: {desiredNumberScheduled: 1}}`: "failing Unavailable"},
		"jobs.batch": {
			`{status: {failed: 1}}`: "degraded Retrying",
			`{status: {conditions: [{type: Failed, status: "True", reason: DeadlineExceeded}]}}`: "failing DeadlineExceeded",
			`{status: {failed: 1, conditions: [{type: Complete, status: "True"}]}}`:              "inactive Complete",
		},
		"cronjobs.batch":              {`{}`: "healthy Scheduled", `{status: {lastScheduleTime: "2026-01-01T00:00:00Z"}}`: "degraded LastRunFailed"},
		"persistentvolumeclaims":      {`{status: {phase: Pending}}`: "degraded Pending", `{status: {phase: Lost}}`: "failing Lost"},
		"services":                    {`{}`: "unspecified", `{spec: {type: LoadBalancer}}`: "degraded NoAddress"},
		"ingresses.networking.k8s.io": {`{status: {loadBalancer: {ingress: [{ip: 192.0.2.1}]}}}`: "healthy Exposed"},
		"configmaps":                  {`{}`: "unspecified"},
		"apiservices.apiregistration.k8s.io": {
			`{status: {conditions: [{type: Available, status: "False", reason: MissingEndpoints}]}}`: "failing MissingEndpoints",
		},
	} {
		for manifest, want := range cases {
			obj := kindtest.Kind(t, resource).New()
			if err := yaml.UnmarshalStrict([]byte(manifest), obj); err != nil {
				t.Fatal(err)
			}
			if got := describe(obj); got != want {
				t.Errorf("%s %s: got %q, want %q", resource, manifest, got, want)
			}
		}
	}
}

func TestSleepingPodIsHealthy(t *testing.T) {
	for ready, want := range map[string]string{"True": "healthy Sleeping", "False": "degraded NotReady"} {
		pod := kindtest.Decode(t, kindtest.Kind(t, "pods"), `{status: {phase: Running, containerStatuses: [{started: true, state: {waiting: {reason: Sleeping}}}],
			conditions: [{type: Ready, status: "`+ready+`"}, {type: muster.io/Sleeping, status: "True"}]}}`)
		if got := describe(pod); got != want {
			t.Errorf("Ready=%s: got %q, want %q", ready, got, want)
		}
	}
}

func TestCustomResources(t *testing.T) {
	const (
		route    = `apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, spec: {parentRefs: [{name: web}]}`
		accepted = `{type: Accepted, status: "True"}`
	)
	for manifest, want := range map[string]string{
		`{status: {conditions: [{type: Ready, status: Unknown, reason: Issuing}]}}`: "progressing Issuing",
		`{status: {conditions: [7, {type: [Ready]}]}}`:                              "unspecified",
		`{` + route + `}`: "degraded Pending",
		`{` + route + `, status: {parents: [{conditions: [` + accepted + `]}]}}`:                                                                 "healthy Accepted",
		`{` + route + `, status: {parents: [{conditions: [` + accepted + `, {type: ResolvedRefs, status: "False", reason: BackendNotFound}]}]}}`: "degraded BackendNotFound",
		`{` + route + `, status: {parents: [{conditions: [{type: Accepted, status: "False", reason: NoMatchingParent}]}]}}`:                      "failing NoMatchingParent",
	} {
		obj := &customresource.Object{}
		if err := errors.Join(yaml.Unmarshal([]byte(manifest), &obj.Fields), yaml.Unmarshal([]byte(manifest), &obj.TypeMeta)); err != nil {
			t.Fatal(err)
		}
		if got := describe(obj); got != want {
			t.Errorf("%s: got %q, want %q", manifest, got, want)
		}
	}
}
