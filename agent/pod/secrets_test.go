package pod_test

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/pod/secrets"
)

const password = "kq7Vx2-sesame"

func (r *rig) setPassword(value string) {
	r.cluster.mu.Lock()
	defer r.cluster.mu.Unlock()
	r.cluster.secrets["login"] = &corev1.Secret{Data: map[string][]byte{"PASSWORD": []byte(value)}}
}

// withPassword gives a pod's container the variable PASSWORD.
func (r *rig) withPassword(p *corev1.Pod) *corev1.Pod {
	r.setPassword(password)
	login := corev1.LocalObjectReference{Name: "login"}
	p.Spec.Containers[0].EnvFrom = []corev1.EnvFromSource{{SecretRef: &corev1.SecretEnvSource{LocalObjectReference: login}}}
	return p
}

// expectRedacted checks a pod's status, and all events and findings.
func (r *rig) expectRedacted(name string) {
	r.t.Helper()
	status := r.pod(name).Status.String()
	r.cluster.mu.Lock()
	defer r.cluster.mu.Unlock()
	all := fmt.Sprint(status, r.cluster.events, r.cluster.findings)
	if strings.Contains(all, password[:4]) || strings.Contains(all, "sesame") || !strings.Contains(all, "[redacted]") {
		r.t.Errorf("the password is not redacted in %s", all)
	}
}

func TestSecretValuesAreRedacted(t *testing.T) {
	run := func(command string) *corev1.ExecAction { return &corev1.ExecAction{Command: []string{command}} }
	for name, change := range map[string]func(*corev1.Container){
		"start error": func(c *corev1.Container) { c.Command = []string{"server --password $(PASSWORD)"} },
		"probe": func(c *corev1.Container) {
			c.ReadinessProbe = &corev1.Probe{Exec: run(password)}
		},
		"probe, at the limit of a finding": func(c *corev1.Container) {
			c.ReadinessProbe = &corev1.Probe{Exec: run(strings.Repeat(password, 100))}
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, busybox, func(t *testing.T, r *rig) {
				p := r.withPassword(simple("a", "serve"))
				change(&p.Spec.Containers[0])
				r.apply(p)
				r.after(15 * time.Second)
				r.expectRedacted("a")
			})
		})
	}
}

func TestLogOfAFailedHookIsRedacted(t *testing.T) {
	values := &secrets.Set{}
	values.Add(&corev1.Secret{Data: map[string][]byte{"PASSWORD": []byte(password)}})
	var log strings.Builder
	values.Logger(slog.New(slog.NewTextHandler(&log, nil))).With("pod", "a").Info("postStart hook failed", "error", errors.New("bad "+password))
	if !strings.Contains(log.String(), "bad [redacted]") {
		t.Errorf("the log has %s", &log)
	}
}

func TestFormerValueIsRedactedAfterARestartOfTheAgent(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		p := r.withPassword(withOptions(simple("a"), `{"healthcheck":{"interval":"1s","retries":1}}`))
		p.Spec.Containers[0].ReadinessProbe = &corev1.Probe{Exec: &corev1.ExecAction{Command: []string{"$(PASSWORD)"}}}
		r.apply(p)
		r.after(3 * time.Second)
		r.setPassword("another value")
		r.end()
		r.start()
		r.after(3 * time.Second)
		r.expectRedacted("a")
	})
}

func TestTerminationMessageIsRedactedUnlessItIsAResult(t *testing.T) {
	for _, c := range []struct {
		policy corev1.RestartPolicy
		code   int
		want   string
	}{
		{corev1.RestartPolicyNever, 0, "is " + password},
		{corev1.RestartPolicyNever, 1, "is [redacted]"},
		{corev1.RestartPolicyAlways, 0, "is [redacted]"},
	} {
		inBubble(t, busybox, func(t *testing.T, r *rig) {
			r.setPassword(password)
			p := simple("a", "serve")
			p.Spec.RestartPolicy = c.policy
			r.apply(r.withPassword(p))
			r.end()
			if err := os.WriteFile(filepath.Join(r.dir, "pods/uid-a/messages/main/0"), []byte("is "+password), 0o600); err != nil {
				t.Fatal(err)
			}
			r.runtime.Kill("uid-a", "main", c.code)
			r.start()
			r.after(time.Second)
			status := r.main("a")
			if got := cmp.Or(status.State.Terminated, status.LastTerminationState.Terminated).Message; got != c.want {
				t.Errorf("after exit code %d with %s, the message is %q", c.code, c.policy, got)
			}
		})
	}
}
