package verdict_test

import (
	"fmt"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/verdict"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/sdk"
)

// checkAmong returns a check of one service in a namespace with running services.
func checkAmong(t testing.TB, services int) func() {
	var objects []sdk.Object
	meta := func(name string, owner sdk.Object) metav1.ObjectMeta {
		controller := metav1.NewControllerRef(owner, appsv1.SchemeGroupVersion.WithKind(watched.KeyOf(owner).Kind))
		return metav1.ObjectMeta{Name: name, UID: types.UID(name), OwnerReferences: []metav1.OwnerReference{*controller}}
	}
	for i := range services {
		name := fmt.Sprint("s", i)
		d := &appsv1.Deployment{Name: name, UID: types.UID(name)}
		d.Spec.Replicas = new(int32(1))
		set := &appsv1.ReplicaSet{ObjectMeta: meta(name+"-set", d)}
		pod := &corev1.Pod{ObjectMeta: meta(name+"-pod", set)}
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}}}
		objects = append(objects, d, set, pod)
	}
	s := watched.SnapshotOf(objects...)
	return func() {
		if v := verdict.Of(s, objects[0], workload.Service{}, verdict.Started); !v.Done {
			t.Fatalf("got %+v", v)
		}
	}
}

func TestAVerdictDoesNotReadOtherServices(t *testing.T) {
	small := testing.AllocsPerRun(10, checkAmong(t, 50))
	large := testing.AllocsPerRun(10, checkAmong(t, 500))
	if large > small {
		t.Errorf("got %v allocations among 500 services, and %v among 50", large, small)
	}
}

func BenchmarkOf(b *testing.B) {
	for _, services := range []int{50, 500} {
		b.Run(fmt.Sprint(services), func(b *testing.B) {
			check := checkAmong(b, services)
			for b.Loop() {
				check()
			}
		})
	}
}
