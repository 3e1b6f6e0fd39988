package stateful_test

import (
	"fmt"
	"path"
	"strings"
	"text/template"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/sdk"
)

var files = template.Must(template.ParseGlob("testdata/*.yaml"))

// MountPath is where the database's volume is mounted.
func (s script) MountPath() string {
	if s.Has("above") {
		return path.Dir(dataPath)
	}
	return dataPath
}

// DatabaseKind is the kind of the database's workload.
func (s script) DatabaseKind() string {
	switch {
	case s.Has("statefulset"):
		return "StatefulSet"
	case s.Has("daemonset"):
		return "DaemonSet"
	}
	return "Deployment"
}

// TaskKind is the kind of the task's workload, or "" if there is no task.
func (s script) TaskKind() string {
	switch {
	case s.Has("task"):
		return "Deployment"
	case s.Has("global-task"):
		return "DaemonSet"
	case s.Has("job"):
		return "Job"
	}
	return ""
}

func (s script) kindOf(service string) string {
	if service == task {
		return s.TaskKind()
	}
	return s.DatabaseKind()
}

// workloads returns a client for the kind of a service's workload.
func (w *world) workloads(service string) sdk.Metadata {
	kinds := map[string]sdk.Object{
		"Deployment": &appsv1.Deployment{}, "StatefulSet": &appsv1.StatefulSet{}, "DaemonSet": &appsv1.DaemonSet{}, "Job": &batchv1.Job{},
	}
	return sdk.MetadataOf(w.Client, sdk.TypeName(kinds[w.kindOf(service)]))
}

func (w *world) render(file string) string {
	var text strings.Builder
	w.check(files.ExecuteTemplate(&text, file, w))
	return text.String()
}

func (w *world) compose(args ...string) error {
	return w.muster(w.render("compose.yaml"), append(append([]string{"compose"}, args...), "-f", "-", "-p", w.namespace)...)
}

// deploy creates or updates one service with the script's client.
func (w *world) deploy(service string) error {
	if w.Has("compose") {
		return w.compose("up", "--detach", service)
	}
	_, _ = sdk.Create(w.ctx, w.Client, &corev1.Namespace{Name: w.namespace}) // It usually exists.
	manifests := w.render(service + ".yaml")
	if w.Has("form") {
		manifests = strings.NewReplacer(
			"default", w.namespace,
			"db:1", fmt.Sprint("db:", w.Versions[database]),
			dataPath, w.MountPath(),
			`"containers":`, `"automountServiceAccountToken": false, "containers":`, // Only root can mount a token.
		).Replace(w.render("form.yaml"))
	}
	return w.muster(manifests, "apply", "--force-conflicts", "-f", "-")
}

// up deploys all services. As in Docker, Compose starts a service that has exited. An unchanged manifest starts nothing.
func (w *world) up(string) error {
	if w.Has("compose") {
		return w.starting(task, func() error { return w.compose("up", "--detach") })
	}
	if err := w.deploy(database); err != nil || w.TaskKind() == "" {
		return err
	}
	if _, err := w.workloads(task).Get(w.ctx, w.namespace, task); err == nil {
		return w.deploy(task)
	}
	return w.starting(task, func() error { return w.deploy(task) })
}
