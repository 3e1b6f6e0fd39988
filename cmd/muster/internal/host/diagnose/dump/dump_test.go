package dump_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/host/diagnose/doctor"
	"github.com/musterhq/muster/cmd/muster/internal/host/diagnose/dump"
	"github.com/musterhq/muster/cmd/muster/internal/host/diagnose/health"
	"github.com/musterhq/muster/cmd/muster/internal/identity/certificates"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/process/support"
	"github.com/musterhq/muster/internal/security/pki"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	supportv1 "github.com/musterhq/muster/proto/muster/support/v1"
	"github.com/musterhq/muster/sdk"
)

// planted looks like any other word, so only its place can give it away.
const planted = "planted"

// thisMachine has a journal, the newest line first, and no cluster.
func thisMachine(journal ...string) dump.Config {
	return dump.Config{
		Connect: func() (kubeconfig.Access, *sdk.Client, error) {
			return kubeconfig.Access{}, nil, errors.New("no kubeconfig")
		},
		Journal: func(context.Context) ([]byte, error) {
			return []byte("2026-01-01T10:00:00+0000 first " + strings.Join(journal, "\n2026-01-01T10:00:00+0000 first ")), nil
		},
		Doctor: func(context.Context) []doctor.Finding {
			return []doctor.Finding{{Check: "containerd", Status: doctor.Failed, Detail: "It does not answer."}}
		},
		Health: func(context.Context) ([]health.Report, error) { return nil, health.ErrNoMember },
		Certificates: func() ([]certificates.Certificate, error) {
			return []certificates.Certificate{{Subject: "admin", File: "/kubeconfig", Status: certificates.Expired}}, nil
		},
		MaxBytes: 64 << 20, Progress: io.Discard,
	}
}

// files are those of an archive, by their names below its directory.
type files map[string]string

func collect(ctx context.Context, t *testing.T, config dump.Config) files {
	t.Helper()
	var out bytes.Buffer
	check(t, dump.Collect(ctx, config).Archive(&out))
	archive, found := tar.NewReader(must(gzip.NewReader(&out))), files{}
	for {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return found
		}
		check(t, err)
		_, name, _ := strings.Cut(header.Name, "/")
		if len(found) == 0 && name != "summary.txt" {
			t.Errorf("the first file is %s", name)
		}
		found[name] = string(must(io.ReadAll(archive)))
	}
}

func (f files) has(t *testing.T, name string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(f[name], text) {
			t.Errorf("%s lacks %q:\n%.3000s", name, text, f[name])
		}
	}
}

func (f files) lack(t *testing.T, secrets ...string) {
	t.Helper()
	for name, content := range f {
		for line := range strings.Lines(content) {
			for _, secret := range secrets {
				if strings.Contains(line, secret) {
					t.Errorf("%s has %q: %s", name, secret, line)
				}
			}
		}
	}
}

func TestWithoutAClusterThisMachineIsCollected(t *testing.T) {
	got := collect(t.Context(), t, thisMachine(
		"systemd[1]: muster.service: Failed with result 'exit-code'.",
		`muster[7]: muster: muster.yaml:3: jion: muster1.`+planted,
		"muster[7]: the rest of a long line, "+planted,
		`muster[7]: {"time":"t","level":"INFO","msg":"preStop hook failed","pod":"a/b","error":"`+planted+`"}`,
		`muster[7]: time=t level=INFO msg=first error="cut off, `+planted,
	))
	got.lack(t, planted)
	got.has(t, "summary.txt", "the cluster: no kubeconfig", "this machine: containerd: It does not answer.", "muster.yaml:3: jion")
	got.has(t, "summary.txt", "/kubeconfig: the certificate of admin expired")
	got.has(t, "this-machine/certificates.json", `"expired"`)
	got.has(t, "this-machine/journal.txt", "msg=first\n2026", "pod=a/b", "exit-code")
}

// plant writes a secret wherever users and their programs put some.
func (c *cluster) plant(t *testing.T) {
	meta := metav1.ObjectMeta{Namespace: "default", Name: "web", Annotations: map[string]string{corev1.LastAppliedConfigAnnotation: planted}}
	command := &corev1.ExecAction{Command: []string{planted}}
	call := &corev1.HTTPGetAction{Path: "/" + planted, HTTPHeaders: []corev1.HTTPHeader{{Name: "Key", Value: planted}}}
	call.Port.IntVal = 80
	container := corev1.Container{
		Name: "main", Image: "shop:1", Command: []string{planted}, Args: []string{planted}, Env: []corev1.EnvVar{{Name: "PASSWORD", Value: planted}},
		LivenessProbe: &corev1.Probe{Exec: command}, ReadinessProbe: &corev1.Probe{HTTPGet: call},
		Lifecycle: &corev1.Lifecycle{PreStop: &corev1.LifecycleHandler{Exec: command}},
	}
	template := corev1.PodTemplateSpec{
		Labels: map[string]string{"app": "web"}, Annotations: meta.Annotations,
		Spec: corev1.PodSpec{Containers: []corev1.Container{container}, InitContainers: []corev1.Container{{Name: "init", Image: "shop:1", Args: []string{planted}}}},
	}
	job := batchv1.JobSpec{Template: *template.DeepCopy()}
	job.Template.Spec.RestartPolicy = corev1.RestartPolicyNever
	selector := &metav1.LabelSelector{MatchLabels: template.Labels}
	about := corev1.ObjectReference{Kind: "Pod", Namespace: "default", Name: "web"}
	event := func(reason, message string) *corev1.Event {
		return &corev1.Event{Namespace: "default", Name: strings.ToLower(reason), InvolvedObject: about, Type: "Warning", Reason: reason, Message: message}
	}
	c.create(t,
		&corev1.Secret{ObjectMeta: meta, StringData: map[string]string{"a": planted}}, &corev1.ConfigMap{ObjectMeta: meta, Data: map[string]string{"a": planted}},
		&appsv1.Deployment{ObjectMeta: meta, Spec: appsv1.DeploymentSpec{Selector: selector, Template: template}},
		&appsv1.ReplicaSet{ObjectMeta: meta, Spec: appsv1.ReplicaSetSpec{Selector: selector, Template: template}},
		&appsv1.StatefulSet{ObjectMeta: meta, Spec: appsv1.StatefulSetSpec{Selector: selector, Template: template}},
		&appsv1.DaemonSet{ObjectMeta: meta, Spec: appsv1.DaemonSetSpec{Selector: selector, Template: template}},
		&batchv1.Job{ObjectMeta: meta, Spec: job},
		&batchv1.CronJob{ObjectMeta: meta, Spec: batchv1.CronJobSpec{Schedule: "@daily", JobTemplate: batchv1.JobTemplateSpec{Spec: job}}},
		&corev1.Service{ObjectMeta: meta, Spec: corev1.ServiceSpec{Ports: []corev1.ServicePort{{Port: 80}}}},
		event("Unhealthy", "Liveness probe failed: "+planted), event("Failed", "Error: "+planted), event("FailedScheduling", "no node fits"),
		&corev1.ServiceAccount{Namespace: "default", Name: "shop"},
	)
	template.Spec.ServiceAccountName = "shop"
	pod := must(sdk.Create(t.Context(), c.client, &corev1.Pod{ObjectMeta: meta, Spec: template.Spec}))
	pod.Status.Message = planted
	pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionFalse, Message: planted}}
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{{
		Name: "main", State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff", Message: planted}},
		LastTerminationState: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 3, Message: planted}},
	}}
	must(sdk.UpdateStatus(t.Context(), c.client, pod))
}

func TestNoSecretIsCollected(t *testing.T) {
	c := startCluster(t)
	c.plant(t)
	calls := clusterv1.NewClusterServiceClient(c.client.Conn())
	joinToken := must(calls.CreateToken(t.Context(), &clusterv1.CreateTokenRequest{})).GetToken()
	userToken := must(calls.CreateUserToken(t.Context(), &clusterv1.CreateUserTokenRequest{User: "alice"})).GetToken()
	key := string(c.access.KeyPair.KeyPEM())
	c.logger.Warn("careless", "a", joinToken, "error", errors.New("refused "+userToken), "key", key)
	node := c.startNode(t, "n1", true)
	node.Info("postStart hook failed", "pod", "default/web", "error", errors.New("exited with 1: "+planted))
	node.Warn("sync pod", "pod", "default/web", "error", fmt.Errorf("exec: %q: not found", planted))

	got := collect(t.Context(), t, c.config())
	got.lack(t, planted, joinToken[:40], userToken, strings.Split(key, "\n")[1], must(join.ParseToken(joinToken)).Secret)
	for _, resource := range []string{"pods", "deployments", "replicasets", "statefulsets", "daemonsets", "jobs", "cronjobs", "services", "events"} {
		got.has(t, "cluster/"+resource+".jsonl", `"name":"web"`)
	}
	got.has(t, "cluster/pods.jsonl", `"image":"shop:1"`, `"name":"PASSWORD"`, `"exitCode":3`)
	got.has(t, "cluster/events.jsonl", "no node fits", `"reason":"Unhealthy"`)
	got.has(t, "server/s1/log.txt", "msg=careless")
	got.has(t, "server/s1/metrics-apiserver.txt", "muster_raft_leader 1")
	got.has(t, "server/s1/health.json", `"serving"`)
	got.has(t, "node/n1/log.txt", `msg="sync pod" pod=default/web error="exec: [redacted]: not found"`)
	got.has(t, "node/n1/goroutines.txt", "support.(*Service).Report")
	got.has(t, "summary.txt", "default/web: Pending, CrashLoopBackOff", "1  sync pod", "1  Unhealthy (Pod)", "node n1, version")
}

func TestUnresponsiveMembersAreListed(t *testing.T) {
	c := startCluster(t)
	c.startNode(t, "well", true)
	c.startNode(t, "old", false)
	c.register(t, "down", 1)
	config := c.config()
	connect := config.Connect
	config.Connect = func() (kubeconfig.Access, *sdk.Client, error) { // from outside of the nodes' network
		access, client, err := connect()
		access.Dial = noRoute
		return access, client, err
	}
	got := collect(t.Context(), t, config)
	got.has(t, "summary.txt", "node old: the member runs a version that keeps no log", "node down: no route", "node well, version", "server s1, version")
}

func TestOneProcessHasOneLog(t *testing.T) {
	c := startCluster(t)
	c.startNodeWith(t, c.logger.With("node", "s1"), "s1", true)
	c.logger.Warn("once")
	got := collect(t.Context(), t, c.config())
	got.has(t, "summary.txt", "whose log is in server/s1/", " 1  once")
	got.has(t, "node/s1/health.json", `"node"`)
}

func TestDumpIsBounded(t *testing.T) {
	c := startCluster(t)
	for i := range 20 {
		c.register(t, fmt.Sprint("node-", i), 1)
	}
	config := c.config()
	config.MaxBytes = 16 << 10
	got, size := collect(t.Context(), t, config), 0
	got.has(t, "summary.txt", "cluster/nodes.jsonl: truncated after", "goroutines.txt: the dump reached its size limit")
	delete(got, "summary.txt")
	for _, content := range got {
		size += len(content)
	}
	if size > config.MaxBytes {
		t.Errorf("the files have %d bytes", size)
	}
	over, cancel := context.WithCancel(t.Context())
	cancel()
	collect(over, t, c.config()).has(t, "summary.txt", "the cluster: no server is responding", "this machine: containerd")
}

func TestOnlyAdministratorsGetReports(t *testing.T) {
	c := startCluster(t)
	server := &supportv1.RelayRequest{Part: support.Server, Address: c.access.GRPC[0]}
	for _, id := range []pki.Identity{{User: "alice"}, pki.NodeIdentity("n1"), {User: pki.UserScheduler}} {
		access := kubeconfig.Access{GRPC: c.access.GRPC, KeyPair: c.issue(id)}
		client := must(sdk.Dial(access.Client()))
		_, direct := (&support.Caller{KeyPair: access.KeyPair}).Relay(t.Context(), server)
		_, relayed := supportv1.NewRelayServiceClient(client.Conn()).Relay(t.Context(), server, wait)
		if status.Code(direct) != codes.PermissionDenied || status.Code(relayed) != codes.PermissionDenied {
			t.Errorf("%s: %v; through the server: %v", id.User, direct, relayed)
		}
		check(t, client.Close())
	}
}
