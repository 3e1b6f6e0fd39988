package lifecycle_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/lifecycle"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/report"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/verdict"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/sdktest"
)

const (
	services = 5
	// turn is how long the controller takes for each service.
	turn = verdict.ProgressTimeout / 2
)

// startSlowly starts the services with a controller that creates pods only for a number of them, one at a time.
func startSlowly(t *testing.T, served int) error {
	api := sdktest.New(t).Client(t)
	c := &lifecycle.Controller{
		API: api, Project: "shop", Namespace: "shop",
		Report: report.To(report.Terminal{Out: io.Discard, Err: io.Discard}),
	}
	var units []*unit.Unit
	for i := range services {
		job, err := sdk.Create(t.Context(), api, &batchv1.Job{Namespace: "shop", Name: fmt.Sprint("s", i)})
		if err != nil {
			t.Fatal(err)
		}
		units = append(units, &unit.Unit{Workload: job, Services: []workload.Service{{Name: job.Name}}})
		if i < served {
			timer := time.AfterFunc(time.Duration(i+1)*turn, func() { runPod(t, api, job) })
			defer timer.Stop()
		}
	}
	return c.Watch(t.Context(), watched.RunningKinds, func(ctx context.Context, v *watched.View) error {
		return c.Start(ctx, v, units, verdict.Started, func(context.Context, *unit.Unit) error { return nil })
	})
}

func runPod(t *testing.T, api *sdk.Client, job *batchv1.Job) {
	pod := &corev1.Pod{Namespace: job.Namespace, Name: job.Name}
	pod.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(job, batchv1.SchemeGroupVersion.WithKind("Job"))}
	pod, err := sdk.Create(t.Context(), api, pod)
	if err == nil {
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}}}
		_, err = sdk.UpdateStatus(t.Context(), api, pod)
	}
	if err != nil {
		t.Error(err)
	}
}

func TestAServiceThatWaitsForItsTurnHasNotStalled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if err := startSlowly(t, services); err != nil {
			t.Error(err)
		}
		synctest.Wait()
	})
}

func TestAStallIsReportedOnceTheOthersHaveAdvanced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		want := time.Now().Add((services-1)*turn + verdict.ProgressTimeout)
		err := startSlowly(t, services-1)
		failed, isFailure := errors.AsType[*verdict.ServiceError](err)
		if late := time.Since(want); !isFailure || failed.Service != "s4" || late < 0 || late > time.Second {
			t.Errorf("got %v, %v after the timeout", err, late)
		}
	})
}
