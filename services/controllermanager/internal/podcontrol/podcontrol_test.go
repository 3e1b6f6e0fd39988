package podcontrol_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/testing/randtest"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/sdktest"
	"github.com/musterhq/muster/services/controllermanager/internal/lookup"
	"github.com/musterhq/muster/services/controllermanager/internal/podcontrol"
)

// events are the reasons of those recorded.
type events []string

func (e *events) Event(_ sdk.Object, _, reason, _ string, _ ...any) { *e = append(*e, reason) }

func TestPodsAreCreatedAndDeleted(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		cluster := sdktest.New(t)
		client := cluster.Client(t)
		caches := controller.NewCaches(controller.CachesConfig{Client: client})
		cached, told := lookup.Owners[*corev1.Pod](caches), &events{}
		control := podcontrol.New(client, cached, told)
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- caches.Run(ctx) }()
		defer func() { cancel(); <-done }()
		owner := &appsv1.ReplicaSet{Namespace: "a", Name: strings.Repeat("long", 20), UID: "owner"}

		var pods []*corev1.Pod
		for range 30 {
			pods = append(pods, podcontrol.NewPod(owner, appsv1.SchemeGroupVersion.WithKind("ReplicaSet"), &corev1.PodTemplateSpec{}))
		}
		pods[7].Name = pods[6].Name
		planned := func(i int) *corev1.Pod { return pods[i] }
		if err := control.Create(ctx, owner, len(pods), planned); err != nil || len(pods[7].Name) != 63 || len(*told) != 30 {
			t.Fatalf("%v, name %s, events %v", err, pods[7].Name, *told)
		}
		// Before the cache shows them they are known all the same.
		coming, err := control.PendingCreates(ctx, owner, nil, time.Now())
		if err != nil || len(coming)+cached.Len() < 30 {
			t.Errorf("%d are coming, %d are there: %v", len(coming), cached.Len(), err)
		}
		if err := control.Delete(ctx, owner, pods[:1]); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if coming, err = control.PendingCreates(ctx, owner, cached.List(), time.Now()); err != nil || len(coming) != 0 || cached.Len() != 30 {
			t.Errorf("%d are coming, %d are there: %v", len(coming), cached.Len(), err)
		}

		there := cached.List()
		if err := sdk.Delete[*corev1.Pod](ctx, client, "a", there[3].Name, sdk.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
		if err := control.Delete(ctx, owner, there); err != nil || len(control.PendingDeletes(owner, there, time.Now())) != 30 {
			t.Errorf("%v, going %v", err, control.PendingDeletes(owner, there, time.Now()))
		}
		synctest.Wait()
		if cached.Len() != 0 || len(*told) != 59 {
			t.Errorf("%d are left, %d events", cached.Len(), len(*told))
		}

		// What is refused is refused once.
		tried := 0
		cluster.Fail(func(_ string, req any) error {
			if _, ok := req.(*apiv1.TransactRequest); !ok {
				return nil
			}
			tried++
			return sdktest.Refuse(apierrors.NewForbidden(corev1.Resource("pods"), "", errors.New("exceeded quota")))
		})
		*told = nil
		if err := control.Create(ctx, owner, len(pods), planned); !apierrors.IsForbidden(err) || tried != 1 || len(*told) != 1 || (*told)[0] != podcontrol.ReasonCreateFailed {
			t.Errorf("%v after %d tries, events %v", err, tried, *told)
		}
		if coming, err := control.PendingCreates(ctx, owner, nil, time.Now()); err != nil || len(coming) != 0 {
			t.Errorf("%d refused ones are coming: %v", len(coming), err)
		}
	})
}

func TestRetriesOfARejectedPodHaveOneEventMessage(t *testing.T) {
	const want = `Error creating: pods "web-" is forbidden: exceeded quota`
	owner := &appsv1.ReplicaSet{Name: "web"}
	pod := podcontrol.NewPod(owner, appsv1.SchemeGroupVersion.WithKind("ReplicaSet"), &corev1.PodTemplateSpec{})
	rejected := fmt.Errorf("pods %q is forbidden: exceeded quota", pod.Name)
	control := podcontrol.New(nil, lookup.ByOwner[*corev1.Pod]{}, nil)
	if got := control.EventMessage(owner, podcontrol.ReasonCreateFailed, pod.Name, rejected); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// findings are those of the recorded events.
type findings []finding.Finding

func (f *findings) Event(_ sdk.Object, _, _, _ string, args ...any) {
	err, _ := args[0].(error)
	*f = append(*f, finding.In(err)...)
}

func TestEventOfARejectedPodHasTheServersFinding(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		want := finding.Finding{Code: finding.PodsRejected, Args: finding.Args{Fault: finding.PodSecurity}}
		rejected := apierrors.NewForbidden(corev1.Resource("pods"), "", errors.New("a new wording"))
		(&finding.Rejection{Findings: []finding.Finding{want}}).AddTo(&rejected.ErrStatus)
		cluster := sdktest.New(t)
		client := cluster.Client(t)
		cluster.Fail(func(string, any) error { return sdktest.Refuse(rejected) })
		var got findings
		control := podcontrol.New(client, lookup.ByOwner[*corev1.Pod]{}, &got)
		owner := &appsv1.ReplicaSet{Namespace: "a", Name: "web"}
		pod := podcontrol.NewPod(owner, appsv1.SchemeGroupVersion.WithKind("ReplicaSet"), &corev1.PodTemplateSpec{})
		err := control.Create(t.Context(), owner, 1, func(int) *corev1.Pod { return pod })
		if finding.First(got) != want {
			t.Errorf("the event for %v has the findings %+v", err, got)
		}
	})
}
