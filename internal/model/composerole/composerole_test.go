package composerole_test

import (
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/composemeta"
	"github.com/musterhq/muster/internal/model/composerole"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/metakey"
	"github.com/musterhq/muster/internal/model/published"
)

// project has a service without a restart policy, which has exited with code 0 after a second.
type project struct {
	pod     *corev1.Pod
	service *corev1.Service
	objects []metav1.Object
}

func inProject(name, services string) metav1.ObjectMeta {
	return metav1.ObjectMeta{
		Labels:      map[string]string{composemeta.ManagedByLabel: composemeta.Manager, composemeta.ProjectLabel: name},
		Annotations: map[string]string{metakey.ComposeServices: services},
	}
}

func newProject(traits ...trait) *project {
	p := &project{pod: &corev1.Pod{ObjectMeta: inProject("shop", "")}, service: &corev1.Service{ObjectMeta: inProject("shop", "")}}
	p.pod.Annotations[dockercompat.KeepCompleted] = "true"
	p.pod.OwnerReferences = []metav1.OwnerReference{{Kind: "ReplicaSet", Controller: new(true)}}
	p.pod.Spec.Containers = []corev1.Container{{Name: "my-db", RestartPolicy: new(corev1.ContainerRestartPolicyOnFailure)}}
	exit := &corev1.ContainerStateTerminated{StartedAt: metav1.Unix(100, 0), FinishedAt: metav1.Unix(101, 0)}
	p.pod.Status.Phase = corev1.PodSucceeded
	p.pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "my-db", State: corev1.ContainerState{Terminated: exit}}}
	p.service.Spec = corev1.ServiceSpec{Selector: p.pod.Labels, Ports: []corev1.ServicePort{published.Placeholder()}}
	p.objects = []metav1.Object{p.service, &appsv1.Deployment{ObjectMeta: inProject("shop", `[{"name": "my_db", "container": "my-db"}]`)}}
	for _, add := range traits {
		add(p)
	}
	return p
}

func (p *project) container() *corev1.Container { return &p.pod.Spec.Containers[0] }

func (p *project) exit() *corev1.ContainerStateTerminated {
	return p.pod.Status.ContainerStatuses[0].State.Terminated
}

type trait func(*project)

func awaited(in, condition string) trait {
	services := `[{"name": "web", "container": "web", "dependsOn": [{"Service": "my_db", "Condition": "service_` + condition + `"}]}]`
	return func(p *project) {
		p.objects = append(p.objects, &appsv1.Deployment{ObjectMeta: inProject(in, services)})
	}
}

func publishes(p *project) { p.service.Spec.Type = corev1.ServiceTypeLoadBalancer }
func exposes(p *project)   { p.service.Spec.Ports = []corev1.ServicePort{{Port: 5432}} }
func hostPort(p *project)  { p.container().Ports = []corev1.ContainerPort{{HostPort: 53}} }
func checked(p *project)   { p.container().ReadinessProbe = &corev1.Probe{} }
func job(p *project)       { p.pod.OwnerReferences[0].Kind = "Job" }
func oneOff(p *project)    { p.pod.Labels[composemeta.OneOffLabel] = "True" }
func certbot(p *project)   { p.container().Image = "certbot/certbot:v5" }
func setup(p *project)     { p.container().Name = "db-setup" }
func long(p *project)      { p.exit().FinishedAt.Time = p.exit().StartedAt.Add(time.Hour) }

func restarted(p *project) {
	p.container().RestartPolicy = nil
	p.pod.Status.Phase = corev1.PodRunning
}

func neighbour(p *project) {
	p.service.Name = "vpn"
	p.pod.Spec.Containers = append(p.pod.Spec.Containers, corev1.Container{Name: "vpn"})
	p.pod.Status.Phase = corev1.PodRunning
}

func TestRoles(t *testing.T) {
	started, healthy := awaited("shop", "started"), awaited("shop", "healthy")
	for want, projects := range map[composerole.Role][][]trait{
		composerole.Server: {
			{publishes}, {exposes}, {hostPort}, {checked}, {healthy}, {started, long}, {setup, publishes},
			{job, healthy}, {job, publishes, long}, {restarted, exposes}, {restarted, started}, {neighbour, checked},
		},
		composerole.Worker: {{restarted}},
		composerole.Task: {
			{}, {long}, {started}, {awaited("blog", "healthy")}, {publishes, healthy, awaited("shop", "completed_successfully")},
			{job, publishes}, {job, checked}, {job, healthy, oneOff}, {publishes, certbot}, {setup, checked}, {neighbour, publishes},
		},
	} {
		for i, traits := range projects {
			p := newProject(traits...)
			if got := composerole.NewNamespace(p.objects).Of(p.pod, p.container().Name); got != want {
				t.Errorf("%s number %d is a %s", want, i, got)
			}
		}
	}
}

func TestExitedServers(t *testing.T) {
	stop := func(p *project) { p.pod.Annotations[dockercompat.ContainerRequests] = `{"my-db": {"action": "stop"}}` }
	for name, c := range map[string]struct {
		trait trait
		want  int
	}{
		"alone in its pod":       {func(*project) {}, 1},
		"in a shared pod":        {neighbour, 1},
		"in a Job":               {job, 1},
		"about to be restarted":  {restarted, 0},
		"has failed":             {func(p *project) { p.exit().ExitCode = 1 }, 0},
		"stopped by a user":      {func(p *project) { p.exit().Reason = dockercompat.ReasonStopped }, 0},
		"stopped after its exit": {stop, 0},
		"being deleted":          {func(p *project) { p.pod.DeletionTimestamp = &metav1.Time{} }, 0},
		"being replaced":         {func(p *project) { delete(p.pod.Annotations, dockercompat.KeepCompleted) }, 0},
	} {
		p := newProject(awaited("shop", "healthy"), c.trait)
		roleOf := composerole.Finder(composerole.NewNamespace(p.objects).Of)
		if got := len(roleOf.ExitedServers(p.pod)); got != c.want {
			t.Errorf("%s: got %d exited servers, want %d", name, got, c.want)
		}
	}
}
