package hostpaths_test

import (
	"fmt"
	"iter"
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/services/apiserver/internal/hostpaths"
)

func meta(name, ownerKind, owner string) metav1.ObjectMeta {
	m := metav1.ObjectMeta{Namespace: "shop", Name: name, UID: types.UID(name)}
	if owner != "" {
		m.OwnerReferences = []metav1.OwnerReference{{Kind: ownerKind, Name: owner, UID: types.UID(owner), Controller: new(true)}}
	}
	return m
}

func mounting(source corev1.VolumeSource) corev1.PodTemplateSpec {
	return corev1.PodTemplateSpec{Spec: corev1.PodSpec{
		Volumes:    []corev1.Volume{{Name: "unused"}, {Name: "v", VolumeSource: source}},
		Containers: []corev1.Container{{VolumeMounts: []corev1.VolumeMount{{Name: "v"}}}},
	}}
}

func template(node, path string) corev1.PodTemplateSpec {
	t := mounting(corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: path}})
	t.Spec.NodeName = node
	return t
}

func claiming(name string) corev1.PodSpec {
	spec := mounting(corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: name}}).Spec
	spec.NodeName = "b"
	return spec
}

func volume(name string, source corev1.PersistentVolumeSource) *corev1.PersistentVolume {
	claim := &corev1.ObjectReference{Namespace: "shop", Name: name}
	return &corev1.PersistentVolume{Name: name, Spec: corev1.PersistentVolumeSpec{PersistentVolumeSource: source, ClaimRef: claim}}
}

func TestUses(t *testing.T) {
	selecting := template("", "/stopped")
	selecting.Spec.NodeSelector = map[string]string{"disk": "large"}
	job := batchv1.JobSpec{Template: template("a", "/job")}
	objects := map[string][]interface{ Marshal() ([]byte, error) }{
		"nodes": {
			&corev1.Node{Name: "a"},
			&corev1.Node{Name: "b", Labels: selecting.Spec.NodeSelector},
		},
		"persistentvolumes": {
			volume("host", corev1.PersistentVolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: "/volume/host/"}}),
			volume("local", corev1.PersistentVolumeSource{Local: &corev1.LocalVolumeSource{Path: "/volume/local"}}),
		},
		"cronjobs.batch":   {&batchv1.CronJob{ObjectMeta: meta("cron", "", ""), Spec: batchv1.CronJobSpec{JobTemplate: batchv1.JobTemplateSpec{Spec: job}}}},
		"jobs.batch":       {&batchv1.Job{ObjectMeta: meta("once", "", ""), Spec: job}, &batchv1.Job{ObjectMeta: meta("run", "CronJob", "cron"), Spec: job}},
		"deployments.apps": {&appsv1.Deployment{ObjectMeta: meta("web", "", ""), Spec: appsv1.DeploymentSpec{Template: template("", "/web")}}},
		"replicasets.apps": {
			&appsv1.ReplicaSet{ObjectMeta: meta("web-1", "Deployment", "web"), Spec: appsv1.ReplicaSetSpec{Template: template("a", "/outdated")}},
			&appsv1.ReplicaSet{ObjectMeta: meta("web-2", "Deployment", "web"), Spec: appsv1.ReplicaSetSpec{Template: template("", "/web")}},
		},
		"statefulsets.apps": {&appsv1.StatefulSet{ObjectMeta: meta("db", "", ""), Spec: appsv1.StatefulSetSpec{Template: selecting}}},
		"daemonsets.apps":   {&appsv1.DaemonSet{ObjectMeta: meta("store", "", ""), Spec: appsv1.DaemonSetSpec{Template: template("", "/store")}}},
		"pods": {
			&corev1.Pod{ObjectMeta: meta("web-2-x", "ReplicaSet", "web-2"), Spec: template("a", "/web").Spec},
			&corev1.Pod{ObjectMeta: meta("p", "", ""), Spec: claiming("host")},
			&corev1.Pod{ObjectMeta: meta("q", "", ""), Spec: claiming("local")},
			&corev1.Pod{ObjectMeta: meta("r", "", ""), Spec: claiming("other")},
		},
	}
	source := func(resource string) iter.Seq[[]byte] {
		var encoded [][]byte
		for _, object := range objects[resource] {
			value, err := object.Marshal()
			if err != nil {
				t.Fatal(err)
			}
			encoded = append(encoded, value)
		}
		return slices.Values(encoded)
	}
	var got []string
	for _, use := range hostpaths.Uses(source) {
		got = append(got, fmt.Sprintf("%s %s %s", hostpaths.Title(use.Node, use.Path), use.Workload(), use.Volume))
	}
	want := []string{
		":/store shop/daemonset/store ", ":/web shop/deployment/web ",
		"a:/job shop/cronjob/cron ", "a:/job shop/job/once ", "a:/web shop/deployment/web ",
		"b:/stopped shop/statefulset/db ", "b:/volume/host shop/pod/p host", "b:/volume/local shop/pod/q local",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
