package restore

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
	"github.com/musterhq/muster/services/apiserver/internal/hostpaths"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

func writingTo(path string) corev1.PodSpec {
	spec := onHost("")
	spec.Volumes[0].HostPath.Path = path
	spec.RestartPolicy = corev1.RestartPolicyNever
	return spec
}

func (w *world) addNamespace(name string) {
	w.create(&corev1.Namespace{Name: name})
}

func (w *world) addCronJob(namespace, name, path string) {
	job := &batchv1.CronJob{Namespace: namespace, Name: name}
	job.Spec.Schedule = "@daily"
	job.Spec.JobTemplate.Spec.Template.Spec = writingTo(path)
	w.create(job)
}

// restoreInto restores a copy of a namespace, and returns the message about the copy's Namespace.
func (w *world) restoreInto(saved state.View, from, into string) (message string) {
	w.t.Helper()
	n := w.newNamespace(&volumev1.RestoreNamespaceRequest{Namespace: from, TargetNamespace: into})
	n.send = func(r *report) error {
		if r.GetSubject() == "Namespace/"+into {
			message = r.GetMessage()
		}
		return nil
	}
	must(w.t, n.extract(saved, "b", &backup.Summary{Server: "s"}))
	must(w.t, n.restore(w.ctx()))
	return message
}

// expectRejected checks which of some host paths the pods of a namespace cannot write to.
func (w *world) expectRejected(namespace string, want ...string) {
	w.t.Helper()
	var rejected []string
	for _, path := range []string{"/srv/db", "/srv/logs", "/srv/new", "/srv/static", "/srv/copy"} {
		pod := &corev1.Pod{Namespace: namespace, Name: "probe", Spec: writingTo(path)}
		_, err := w.objects.Create(w.ctx(), objects.Target{Kind: w.target(pod).Kind, Namespace: namespace}, pod, true)
		if err != nil && strings.Contains(err.Error(), hostpaths.AnnotationOriginal) {
			rejected = append(rejected, path)
			continue
		}
		must(w.t, err)
	}
	if !slices.Equal(rejected, want) {
		w.t.Errorf("namespace %s rejects %q, want %q", namespace, rejected, want)
	}
}

// newShop adds the namespace shop, with a CronJob on /srv/db and a bare pod on /srv/logs.
func newShop(t *testing.T) *world {
	w := newWorld(t)
	w.addNamespace("shop")
	w.addCronJob("shop", "db", "/srv/db")
	w.create(&corev1.Pod{Namespace: "shop", Name: "logs", Spec: writingTo("/srv/logs")})
	return w
}

func TestCopyIsKeptOffTheOriginalsPaths(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newShop(t)
		pv := &corev1.PersistentVolume{Name: "static"}
		pv.Spec.Capacity = corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}
		pv.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}
		pv.Spec.HostPath = &corev1.HostPathVolumeSource{Path: "/srv/static"}
		pv.Spec.ClaimRef = &corev1.ObjectReference{Namespace: "shop", Name: "static"}
		w.create(pv)
		saved := w.view()
		_, err := w.objects.Transact(w.ctx(), w.remove(stored.Get[corev1.Pod](saved, "pods", "shop", "logs")), false)
		must(t, err)
		w.addCronJob("shop", "newer", "/srv/new")

		w.restoreInto(saved, "shop", "copy")
		w.expectRejected("copy", "/srv/db", "/srv/logs", "/srv/new", "/srv/static")
		w.expectRejected("shop")

		lift := fields{"annotations": fields{hostpaths.AnnotationOriginal: nil}}
		change := w.patch(stored.Get[corev1.Namespace](w.view(), "namespaces", "", "copy"), lift, nil)
		_, err = w.objects.Transact(w.ctx(), []objects.Change{change}, false)
		must(t, err)
		w.expectRejected("copy")
	})
}

func TestExistingNamespaceKeepsItsOwnPaths(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newShop(t)
		w.addNamespace("staging")
		w.addCronJob("staging", "own", "/srv/logs")
		for range 2 { // The second restore finds the copy of the CronJob db.
			message := w.restoreInto(w.view(), "shop", "staging")
			if !strings.Contains(message, "/srv/logs") || strings.Contains(message, "/srv/db") {
				t.Errorf("the report: %q", message)
			}
			w.expectRejected("staging", "/srv/db")
		}
	})
}

func TestCopyOfACopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newShop(t)
		w.restoreInto(w.view(), "shop", "copy")
		w.addCronJob("copy", "own", "/srv/copy")
		w.restoreInto(w.view(), "copy", "second")
		w.expectRejected("second", "/srv/db", "/srv/logs", "/srv/copy")
		w.restoreInto(w.view(), "copy", "shop")
		w.expectRejected("shop", "/srv/copy")
	})
}

func TestSystemDirectoriesAreNoOnesData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newShop(t)
		w.addCronJob("shop", "collector", "/var/log")
		w.addNamespace("staging")
		w.addCronJob("staging", "debugger", "/")
		w.restoreInto(w.view(), "shop", "staging")
		w.expectRejected("staging", "/srv/db", "/srv/logs")
		if paths := hostpaths.OriginalPaths(stored.Get[corev1.Namespace](w.view(), "namespaces", "", "staging")); len(paths) != 2 {
			t.Errorf("recorded %v, want only the two paths with data", paths)
		}
	})
}

func TestTooManyPathsDoNotFailTheRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newShop(t)
		for i := range 80 {
			w.addCronJob("shop", fmt.Sprint("tenant", i), fmt.Sprint("/data", strings.Repeat("/directory", 400), i))
		}
		if message := w.restoreInto(w.view(), "shop", "copy"); !strings.Contains(message, "too many paths") {
			t.Errorf("the report does not mention the omitted paths: %.200q", message)
		}
		w.expectRejected("copy", "/srv/db")
	})
}

func TestCopyRestoredIntoItsRecreatedNamespace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newShop(t)
		w.restoreInto(w.view(), "shop", "copy")
		later := newWorld(t)
		later.addNamespace("copy")
		later.restoreInto(w.view(), "copy", "copy")
		later.expectRejected("copy", "/srv/db", "/srv/logs")
	})
}
