package controllermanager_test

import (
	"errors"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/musterhq/muster/internal/process/batch"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/sdktest"
)

// allocatedMiB returns how much memory f allocates, including garbage.
func allocatedMiB(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return (after.TotalAlloc - before.TotalAlloc) >> 20
}

// creates counts the creations of a kind in a request.
func creates(req any, kind string) (count int) {
	tx, _ := req.(*apiv1.TransactRequest)
	for _, op := range tx.GetOperations() {
		if strings.HasSuffix(op.GetCreate().GetObject().GetTypeUrl(), "."+kind) {
			count++
		}
	}
	return count
}

func TestRejectedLargeWorkloadsCostLittleMemory(t *testing.T) {
	volumes := make([]corev1.Volume, 2000)
	claims := make([]corev1.PersistentVolumeClaim, 500)
	for i := range volumes {
		volumes[i].Name = "v" + strconv.Itoa(i)
	}
	for i := range claims {
		claims[i].Name = "c" + strconv.Itoa(i)
	}
	for name, workload := range map[string]func(w *world){
		"Deployment": func(w *world) {
			d := web(1000, "web:1")
			d.Spec.Template.Spec.Volumes = volumes
			create(w, d)
		},
		"StatefulSet": func(w *world) {
			set := database(1<<31-1, "db:1")
			set.Spec.PodManagementPolicy = appsv1.ParallelPodManagement
			set.Spec.Template.Spec.Volumes, set.Spec.VolumeClaimTemplates = volumes, nil
			create(w, set)
		},
		"volumeClaimTemplates": func(w *world) {
			set := database(1<<31-1, "db:1")
			set.Spec.PodManagementPolicy = appsv1.ParallelPodManagement
			set.Spec.VolumeClaimTemplates = claims
			create(w, set)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				var rejections atomic.Int32
				w.cluster.Fail(func(_ string, req any) error {
					if creates(req, "Pod")+creates(req, "PersistentVolumeClaim") == 0 {
						return nil
					}
					rejections.Add(1)
					return sdktest.Refuse(apierrors.NewForbidden(corev1.Resource("pods"), "", errors.New("exceeded quota")))
				})
				_, stop := w.manage("a")
				defer stop()
				time.Sleep(time.Second)
				used := allocatedMiB(func() {
					workload(w)
					w.within(time.Second, "a rejection", func() bool { return rejections.Load() > 0 })
				})
				if used > 400 { // The number of retries so far varies.
					t.Errorf("the controllers allocated %d MiB", used)
				}
			})
		})
	}
}

func TestLargePodsAreCreatedAndDeletedInSmallBatches(t *testing.T) {
	const replicas, fit = 12, 2
	args := []string{strings.Repeat("x", batch.MaxBytes/fit-10<<10)}
	inWorld(t, func(w *world) {
		w.cluster.Fail(func(_ string, req any) error {
			tx, _ := req.(*apiv1.TransactRequest)
			pods := creates(req, "Pod")
			for _, op := range tx.GetOperations() {
				if op.GetDelete().GetKey().GetType() == sdk.TypeNameOf[*corev1.Pod]() {
					pods++
				}
			}
			if pods > fit {
				t.Errorf("a transaction has %d pods, want at most %d", pods, fit)
			}
			return nil
		})
		_, stop := w.manage("a")
		defer stop()
		d, set, job := web(replicas, "web:1"), database(replicas, "db:1"), work("work:1", replicas, replicas)
		set.Spec.PodManagementPolicy = appsv1.ParallelPodManagement
		for _, template := range []*corev1.PodTemplateSpec{&d.Spec.Template, &set.Spec.Template, &job.Spec.Template} {
			template.Spec.Containers[0].Args = args
		}
		create(w, d)
		create(w, set)
		create(w, job)
		podCount := func(want int) func() bool {
			return func() bool { return len(list[*corev1.Pod](w)) == want }
		}
		w.within(time.Second, "all pods", podCount(3*replicas))
		change(w, d.Name, func(d *appsv1.Deployment) { d.Spec.Replicas = new(int32(0)) })
		change(w, set.Name, func(set *appsv1.StatefulSet) { set.Spec.Replicas = new(int32(0)) })
		w.within(time.Second, "only the pods of the Job", podCount(replicas))
	})
}

func TestPortsOfAServiceAreNotRepeatedForEachPod(t *testing.T) {
	const pods, ports = 300, 1000
	inWorld(t, func(w *world) {
		svc := webService()
		svc.Spec.Ports = nil
		for port := range int32(ports) {
			svc.Spec.Ports = append(svc.Spec.Ports, corev1.ServicePort{Name: "p" + strconv.Itoa(int(port)), Port: port + 1, TargetPort: intstr.FromInt32(80)})
		}
		for i := range pods {
			pod := create(w, &corev1.Pod{Namespace: "default", Name: "p" + strconv.Itoa(i), Labels: svc.Spec.Selector})
			pod.Status.PodIP = "10.244." + strconv.Itoa(i/200) + "." + strconv.Itoa(1+i%200)
			if _, err := sdk.UpdateStatus(w.ctx, w.client, pod); err != nil {
				t.Fatal(err)
			}
		}
		_, stop := w.manage("a")
		defer stop()
		time.Sleep(time.Second)
		used := allocatedMiB(func() {
			create(w, svc)
			w.within(time.Second, "the slices", func() bool { return len(list[*discoveryv1.EndpointSlice](w)) == pods/100 })
		})
		if used > 100 {
			t.Errorf("the controllers allocated %d MiB", used)
		}
	})
}

func TestEndpointsAreNotMirroredIntoManyLargeSlices(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		svc := webService()
		svc.Spec.Selector = nil
		create(w, svc)
		ep := &corev1.Endpoints{Namespace: "default", Name: svc.Name, Annotations: map[string]string{"a": strings.Repeat("x", 200<<10)}}
		for port := range int32(30) {
			ep.Subsets = append(ep.Subsets, corev1.EndpointSubset{
				Addresses: []corev1.EndpointAddress{{IP: "192.0.2.1"}}, Ports: []corev1.EndpointPort{{Port: port + 1}},
			})
		}
		create(w, ep)
		time.Sleep(time.Second)
		if got := len(list[*discoveryv1.EndpointSlice](w)); got != 0 {
			t.Errorf("%d slices repeat the annotation", got)
		}
	})
}
