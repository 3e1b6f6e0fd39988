//go:build long

package sim_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/integration/sim"
	"github.com/musterhq/muster/sdk"
)

func (w *webhook) await(c *sim.Cluster, within time.Duration, text string) {
	c.Eventually(within, func(context.Context) error {
		if len(w.containing(text)) == 0 {
			return fmt.Errorf("no message has %q: %q", text, w.containing(""))
		}
		return nil
	})
}

func crashing(name string) *appsv1.Deployment {
	d := sim.Deployment(name, 1)
	d.Spec.Template.Spec.Containers[0].Command = []string{"exit", "1"}
	return d
}

func TestAHealthyClusterSendsNoAlert(t *testing.T) {
	simulate(t, 1, 2, func(t *testing.T, c *sim.Cluster) {
		hook, end := addWebhook(t, c), time.Now().Add(time.Hour)
		sim.Create(c, sim.Deployment("web", 4))
		sim.Create(c, sim.Service("web"))
		cron := &batchv1.CronJob{Namespace: "default", Name: "report",
			Spec: batchv1.CronJobSpec{Schedule: "*/5 * * * *"}}
		cron.Spec.JobTemplate.Spec.Template.Spec = corev1.PodSpec{
			RestartPolicy: corev1.RestartPolicyNever,
			Containers:    []corev1.Container{{Name: "c", Image: "whoami:1", Command: []string{"sleep", "100"}}},
		}
		sim.Create(c, cron)
		for step := 0; time.Now().Before(end); step++ {
			c.Change("web", sim.SetImage(fmt.Sprint("whoami:", step%2+1)))
			time.Sleep(7 * time.Minute)
			switch step {
			case 1, 2:
				c.Nodes[step-1].PowerOff()
				time.Sleep(time.Minute)
				c.Nodes[step-1].PowerOn()
			case 4: // The only machine reboots.
				c.Servers[0].Kill()
				c.Nodes[0].PowerOff()
				time.Sleep(time.Minute)
				c.Servers[0].Start()
				c.Servers[0].WaitReady()
				c.Nodes[0].PowerOn()
			}
		}
		if got := hook.containing(""); len(got) > 0 {
			t.Errorf("got %q", got)
		}
		background := metav1.DeletePropagationBackground
		if err := sdk.Delete[*batchv1.CronJob](t.Context(), c.Client, "default", "report",
			sdk.DeleteOptions{Propagation: background}); err != nil {
			t.Error(err)
		}
	})
}

func TestAFailedLeaderLosesNoAlert(t *testing.T) {
	simulate(t, 3, 1, func(t *testing.T, c *sim.Cluster) {
		hook := addWebhook(t, c)
		// The leader dies while the alert is pending. The message still arrives within two minutes.
		sim.Create(c, crashing("first"))
		time.Sleep(50 * time.Second)
		killed := c.Leader()
		killed.Kill()
		time.Sleep(20 * time.Second)
		killed.Start()
		hook.await(c, 50*time.Second, "firing CrashLoop: first")

		// The leader loses the other servers after it has sent a message, and before it can record that.
		parted := c.Leader()
		hook.mu.Lock()
		hook.during = func() {
			for _, other := range c.Servers {
				if other != parted {
					c.Net.Part(parted.Host, other.Host)
				}
			}
		}
		hook.mu.Unlock()
		if err := sdk.Delete[*appsv1.Deployment](t.Context(), c.Client, "default", "first", sdk.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
		hook.await(c, 2*time.Minute, "resolved CrashLoop: first")
		hook.await(c, 2*time.Minute, "firing QuorumLost: Server "+parted.Name)
		hook.await(c, time.Minute, "firing ServerUnreachable")
		for _, s := range c.Servers {
			s.Heal()
		}
		hook.await(c, time.Minute, "resolved QuorumLost")
		for text, want := range map[string]int{"firing CrashLoop": 1, "resolved CrashLoop": 2, "firing QuorumLost": 1} {
			if got := hook.containing(text); len(got) != want {
				t.Errorf("%d messages have %q, want %d: %q", len(got), text, want, hook.containing(""))
			}
		}
	})
}
