package cause_test

import (
	"encoding/json"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/message/cause"
)

func expect(t *testing.T, message string, found any, want string) {
	t.Helper()
	got, err := json.Marshal(found)
	if err != nil || string(got) != want {
		t.Errorf("%s\n got %s (%v)\nwant %s", message, got, err, want)
	}
}

func event(kind, reason, message string) *corev1.Event {
	return &corev1.Event{InvolvedObject: corev1.ObjectReference{Kind: kind}, Reason: reason, Message: message}
}

func TestAttachedFindingsWinOverTheMessage(t *testing.T) {
	e := event("Pod", "Unhealthy", "Readiness probe failed: no response")
	e.Annotations = (&finding.Error{}).EventAnnotations()
	expect(t, "no finding", cause.OfEvent(e), `{"code":""}`)
	e.Annotations = (&finding.Error{Findings: []finding.Finding{{Code: finding.SandboxFailed}}}).EventAnnotations()
	expect(t, "another finding", cause.OfEvent(e), `{"code":"SandboxFailed"}`)
}

func TestEventsInKubernetesWording(t *testing.T) {
	for _, tt := range []struct{ kind, reason, message, want string }{
		{"Pod", "Killing", "Container app failed liveness probe, will be restarted",
			`{"code":"ProbeFailed","args":{"fault":"ContainerStopped","container":"app","probe":"Liveness"}}`},
		{"Pod", "Killing", "Stopping container app", `{"code":""}`},
		{"Pod", "Unhealthy", "Startup probe failed: dial tcp [fd00::1]:80: connect: connection refused",
			`{"code":"ProbeFailed","args":{"fault":"ConnectionRefused","probe":"Startup","host":"fd00::1","port":80,` +
				`"detail":"dial tcp [fd00::1]:80: connect: connection refused"}}`},
		{"Pod", "Unhealthy", "Readiness probe failed: HTTP probe failed with statuscode: 500",
			`{"code":"ProbeFailed","args":{"fault":"BadStatus","probe":"Readiness","status":500,"detail":"HTTP probe failed with statuscode: 500"}}`},
		{"Pod", "FailedMount", `MountVolume.SetUp failed for volume "v" : secret "db" not found`,
			`{"code":"MissingSecret","subject":{"kind":"Secret","name":"db"}}`},
		{"Pod", "FailedMount", `MountVolume.SetUp failed for volume "v" : configmap references non-existent config key: a.conf`,
			`{"code":"MissingKey","subject":{"kind":"ConfigMap","name":""},"args":{"key":"a.conf"}}`},
		{"CronJob", "SawCompletedJob", "Saw completed job: nightly-1, condition: Failed", `{"code":"JobFailed"}`},
		{"CronJob", "SawCompletedJob", "Saw completed job: nightly-1, condition: Complete", `{"code":""}`},
		{"PersistentVolumeClaim", "ProvisioningFailed", `storageclass.storage.k8s.io "fast" not found`,
			`{"code":"MissingStorageClass","subject":{"kind":"StorageClass","name":"fast"}}`},
	} {
		expect(t, tt.message, cause.OfEvent(event(tt.kind, tt.reason, tt.message)), tt.want)
	}
}

func TestScheduling(t *testing.T) {
	for message, want := range map[string]string{
		"0/3 nodes are available: 1 Insufficient cpu, 2 node(s) had untolerated taint {gpu: }. preemption: 0/3 nodes are available: 3 No victims.": `[` +
			`{"code":"Unschedulable","args":{"fault":"InsufficientResource","key":"cpu","nodes":1}},` +
			`{"code":"Unschedulable","args":{"fault":"UntoleratedTaint","key":"gpu","nodes":2}}]`,
		`0/1 nodes are available: persistentvolumeclaim "data" not found.`: `[{"code":"MissingPVC","subject":{"kind":"PersistentVolumeClaim","name":"data"}}]`,
		"0/2 nodes are available: the 3 pods that must start together do not all fit: Too many pods, node(s) were not ready.": `[` +
			`{"code":"Unschedulable","args":{"detail":"the 3 pods that must start together do not all fit: Too many pods, node(s) were not ready"}},` +
			`{"code":"Unschedulable","args":{"fault":"TooManyPods"}},{"code":"Unschedulable","args":{"fault":"NodeUnready"}}]`,
		"no nodes available to schedule pods": `[{"code":"Unschedulable","args":{"fault":"NoNodes"}}]`,
		"waiting for the gang":                `[{"code":"Unschedulable","args":{"detail":"waiting for the gang"}}]`,
	} {
		expect(t, message, cause.OfScheduling(message), want)
	}
}

func TestMirrorDoesNotHideTheRegistrysError(t *testing.T) {
	const message = `Back-off pulling image "app": ErrImagePull: app: not found; registry.example: 500 Internal Server Error`
	expect(t, message, cause.OfImagePull("app", message),
		`{"code":"ImagePull","args":{"fault":"RegistryFailed","detail":"registry.example: 500 Internal Server Error"}}`)
}

func TestExceededQuota(t *testing.T) {
	const message = `pods "web-1" is forbidden: exceeded quota: small, requested: pods=1, used: pods=2, limited: pods=2`
	expect(t, message, cause.OfFailedCreate(message),
		`{"code":"QuotaExceeded","subject":{"kind":"ResourceQuota","name":"small"},"args":{"usage":{"requested":"pods=1","used":"pods=2","limit":"pods=2"}}}`)
}
