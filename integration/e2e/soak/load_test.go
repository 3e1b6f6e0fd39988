//go:build long

package soak_test

import (
	"context"
	"crypto/rand"
	_ "embed"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/musterhq/muster/integration/framework/harness"
)

var (
	//go:embed testdata/permanent.yaml
	permanent string
	//go:embed testdata/round.yaml
	temporary string
)

// cluster has one server and two nodes, with the smallest limits for histories and archives.
type cluster struct {
	*harness.Cluster

	backups    string // the destination
	configMaps corev1client.ConfigMapInterface
	writes     atomic.Int64
}

func newCluster(t *testing.T) *cluster {
	c := &cluster{backups: t.TempDir()}
	c.Cluster = harness.NewCluster(t, 1, 2, "--timeout=10m",
		"--extra-server-flag=--backup-to="+c.backups, "--extra-server-flag=--backup-keep=3",
		"--extra-server-flag=--history-size=4", "--extra-server-flag=--server-metrics-history-size=1",
		"--extra-agent-flag=--log-archive-size=1", "--extra-agent-flag=--node-metrics-history-size=1")
	config, err := clientcmd.BuildConfigFromFlags("", c.Kubeconfig())
	if err != nil {
		t.Fatal(err)
	}
	config.QPS = -1
	c.configMaps = corev1client.NewForConfigOrDie(config).ConfigMaps("default")
	if err := errors.Join(c.LoadImages(t.Context()), c.run(t.Context(), permanent, "muster apply --wait -f -")); err != nil {
		t.Fatal(err)
	}
	return c
}

// run runs kubectl and muster commands, and continues after a failure.
func (c *cluster) run(ctx context.Context, stdin string, commands ...string) (failures error) {
	binaries := map[string]string{"kubectl": harness.OwnKubectl(), "muster": harness.Muster()}
	for _, command := range commands {
		args := strings.Fields(command)
		limited, cancel := context.WithTimeout(ctx, 5*time.Minute)
		_, err := harness.Run(limited, stdin, binaries[args[0]], append([]string{args[1], "--kubeconfig", c.Kubeconfig()}, args[2:]...)...)
		cancel()
		failures = errors.Join(failures, err)
	}
	return failures
}

// round creates and deletes a namespace with new names in it, and rolls out a Deployment or takes a backup.
func (c *cluster) round(ctx context.Context, n int) error {
	name := fmt.Sprint("round-", n)
	commands := []string{"kubectl create --validate=false -f -"}
	if deployment := []string{"", "plain", "rolling", "canary"}[n%4]; deployment == "" {
		commands = append(commands, "kubectl exec writer -- dd if=/dev/urandom of=/data/file bs=64k count=16", "muster backup now")
	} else {
		commands = append(commands, "kubectl set env deployment/"+deployment+" ROUND="+name, "muster rollout status deployment/"+deployment)
	}
	commands = append(commands, "kubectl wait --timeout=3m --for=condition=Complete job/"+name+" -n "+name,
		"kubectl logs job/"+name+" -n "+name, "kubectl delete namespace "+name)
	return c.run(ctx, strings.ReplaceAll(temporary, "NAME", name), commands...)
}

// writeSteadily fills the watch history and the Raft log within warmUp. No flag lowers their limits.
func (c *cluster) writeSteadily(ctx context.Context) {
	object := &corev1.ConfigMap{Name: "written"}
	for ticks := time.Tick(time.Second); ctx.Err() == nil; <-ticks {
		for range 25 {
			object.Data = map[string]string{"text": strings.Repeat(rand.Text(), 80)}
			if _, err := c.configMaps.Update(ctx, object, metav1.UpdateOptions{}); err == nil {
				c.writes.Add(1)
			}
		}
	}
}
