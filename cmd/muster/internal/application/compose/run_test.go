package compose_test

import (
	"context"
	"maps"
	"os"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/cmd/muster/internal/client/pod/podexec"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/process/wait"
)

// runOnce runs a one-off container with the name "once".
func (c *cluster) runOnce(text, service string, o compose.RunOptions) error {
	file := c.load(text)
	o.Name = "once"
	o.Config = file.Services[service]
	o.Attach = func(ctx context.Context, _ podexec.Container) error {
		wait.Sleep(ctx, time.Hour) // The client reads slowly.
		return nil
	}
	o.Out = &c.output
	return c.client().Run(c.Context(), *file, o)
}

func (c *cluster) onceTemplate() corev1.PodTemplateSpec {
	return list[*batchv1.Job](c.Context(), c)[0].Spec.Template
}

func TestRunStartsOnlyDependencies(t *testing.T) {
	simulate(t, func(c *cluster) {
		const text = `services:
  db: {image: healthy}
  web: {image: app, restart: always, scale: 2, depends_on: {db: {condition: service_healthy}}}
  unsupported: {image: app, cpuset: "0"}`
		c.fails(c.runOnce(strings.Replace(text, "image: healthy", "image: unhealthy", 1), "web", compose.RunOptions{}), "fails its health check")
		c.expect("+db")
		c.must(c.runOnce(text, "web", compose.RunOptions{AutoRemove: true}))
		c.equal(names[*appsv1.Deployment](c), "db")
		job := list[*batchv1.Job](c.Context(), c)[0].Spec
		runsOnce := *job.BackoffLimit == 0 && *job.Completions == 1 && job.Template.Spec.RestartPolicy == corev1.RestartPolicyNever
		if !runsOnce || job.TTLSecondsAfterFinished == nil {
			c.Errorf("Job: %v", &job)
		}
		c.fails(c.runOnce(text, "web", compose.RunOptions{}), "in use")
	})
}

func TestRunLeavesTheServiceAlone(t *testing.T) {
	simulate(t, func(c *cluster) {
		const text = `services: {web: {image: app, environment: [A=1], volumes: [/cache]}}`
		c.must(c.up(text, compose.UpOptions{}))
		c.must(c.runOnce(strings.Replace(text, "A=1", "A=2", 1), "web", compose.RunOptions{}))
		c.must(c.up(text, compose.UpOptions{}))
		c.expect("+web +once")
		c.equal(names[*networkingv1.NetworkPolicy](c), "once web")
		pod := c.onceTemplate()
		for _, s := range list[*corev1.Service](c.Context(), c) {
			if labels.SelectorFromSet(s.Spec.Selector).Matches(labels.Set(pod.Labels)) {
				c.Errorf("Service %s selects the one-off container", s.Name)
			}
		}
		if pod.Annotations[dockercompat.HostNames] != "" || pod.Spec.Volumes[0].EmptyDir == nil {
			c.Errorf("the pod has the service's name or anonymous volume: %v", &pod)
		}
	})
}

func TestRunGivesADatabaseOneWriter(t *testing.T) {
	const text = `{services: {db: {image: app, volumes: ["data:/var/lib/mysql", "dumps:/dumps"]}}, volumes: {data: {}, dumps: {}}}`
	for _, isRunning := range []bool{true, false} {
		simulate(t, func(c *cluster) {
			if isRunning {
				c.must(c.up(text, compose.UpOptions{}))
			}
			c.must(c.runOnce(text, "db", compose.RunOptions{}))
			readOnly := map[string]bool{}
			for _, m := range c.onceTemplate().Spec.Containers[0].VolumeMounts {
				readOnly[m.Name] = m.ReadOnly
			}
			if !maps.Equal(readOnly, map[string]bool{"data": isRunning, "dumps": false}) {
				c.Errorf("running %v: read-only mounts: %v", isRunning, readOnly)
			}
			if !isRunning {
				c.fails(c.up(text, compose.UpOptions{}), "a one-off container can write to its database")
			}
		})
	}
}

func TestRunRemovesAContainerThatCannotStart(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.fails(c.runOnce(`services: {web: {image: missing}}`, "web", compose.RunOptions{}), "Pulling image missing failed")
		c.equal(names[*batchv1.Job](c), "")
	})
}

func TestRunEndsOnlyAtTheSecondInterrupt(t *testing.T) {
	simulate(t, func(c *cluster) {
		signals := make(chan os.Signal, 2)
		time.AfterFunc(5*time.Second, func() { signals <- os.Interrupt })
		time.AfterFunc(20*time.Second, func() { signals <- os.Interrupt })
		var o compose.RunOptions
		o.Attached = true
		o.Signals = signals
		start := time.Now()
		c.fails(c.runOnce(`services: {web: {image: app}}`, "web", o), "status 130")
		if time.Since(start) < 20*time.Second {
			c.Errorf("the run ended after %v", time.Since(start))
		}
		c.equal(names[*batchv1.Job](c), "")
	})
}

func TestProjects(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.must(c.up(`services: {web: {image: app}, task: {image: succeeds, restart: "no"}}`, compose.UpOptions{}))
		time.Sleep(10 * time.Second)
		for all, want := range map[bool]string{false: "shop running(1)", true: "shop exited(1), running(1)"} {
			projects, err := c.client().Projects(c.Context(), all)
			c.must(err)
			c.equal([]string{projects[0].Name, projects[0].Status}, want)
		}
	})
}

func TestDeployedServiceIgnoresAnOrphanOnItsVolume(t *testing.T) {
	simulate(t, func(c *cluster) {
		const service = "{image: app, restart: always, volumes: [data:/data]}"
		c.must(c.up("{services: {a: "+service+", b: "+service+"}, volumes: {data: {}}}", options{}))
		c.fails(c.runOnce("{services: {new: "+service+"}, volumes: {data: {}}}", "new", compose.RunOptions{}), "same image on the same volume")
		c.must(c.runOnce("{services: {a: "+service+"}, volumes: {data: {}}}", "a", compose.RunOptions{}))
		c.must(c.up(`{services: {a: {image: app, restart: "no", volumes: [data:/data]}}, volumes: {data: {}}}`, options{}))
	})
}
