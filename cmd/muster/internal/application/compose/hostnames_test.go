package compose_test

import (
	"fmt"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/txn"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/sdk"
)

func broker(version int) string {
	return fmt.Sprintf("services:\n  broker: {image: runs, environment: {VERSION: \"%d\"}, volumes: [data:/data]}\nvolumes: {data: {}}", version)
}

// deployUnnumbered deploys a project without numbers and source addresses, and returns the name of its first pod.
func (c *cluster) deployUnnumbered(text string) string {
	file := *c.load(text)
	plain := file.Translate
	file.Translate = func(o translate.Options) (*translate.Plan, error) {
		o.PodAddresses = true
		return plain(o)
	}
	c.must(errorOf(c.client().Up(c.Context(), file, options{})))
	patch := txn.MetadataPatch("annotations", map[string]any{dockercompat.ReplicaName: nil})
	for _, d := range list[*appsv1.Deployment](c.Context(), c) {
		c.transact(txn.PatchOp(d, patch))
	}
	for _, job := range list[*batchv1.Job](c.Context(), c) {
		c.transact(txn.PatchOp(job, patch))
	}
	c.takeEvents()
	return names[*corev1.Pod](c)[0]
}

func (c *cluster) transact(op sdk.Operation) {
	_, err := c.api.Transact(c.Context(), op)
	c.must(err)
}

func (c *cluster) keepsHostnames(want string) {
	c.Helper()
	annotations := list[*appsv1.Deployment](c.Context(), c)[0].Annotations
	c.equal([]string{annotations[dockercompat.ReplicaName], annotations[dockercompat.ReplicaHostnames]}, "shop-broker "+want)
}

func TestFirstCommandKeepsTheHostname(t *testing.T) {
	for name, command := range map[string]func(*cluster){
		"up":      func(c *cluster) { c.must(c.up(broker(1), options{})); c.expect("") },
		"update":  func(c *cluster) { c.must(c.up(broker(2), options{})) },
		"kept":    func(c *cluster) { c.must(c.up(broker(2), options{NoRecreate: true})) },
		"stop":    func(c *cluster) { c.must(c.client().Stop(c.Context(), selecting("broker"))) },
		"kill":    func(c *cluster) { c.must(c.client().Kill(c.Context(), selecting("broker"), "SIGKILL")) },
		"restart": func(c *cluster) { c.must(c.client().Restart(c.Context(), nil, []string{"broker"}, false)) },
		"down":    func(c *cluster) { c.down(nil, compose.DownOptions{}); c.must(c.up(broker(1), options{})) },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(c *cluster) {
				hostname := c.deployUnnumbered(broker(1))
				command(c)
				c.keepsHostnames(hostname)
			})
		})
	}
}

func TestHostnameOutlastsRollbacksAndResolves(t *testing.T) {
	simulate(t, func(c *cluster) {
		hostname := c.deployUnnumbered(broker(1))
		c.must(c.up(broker(2), options{}))
		c.equal(dockercompat.Names(list[*corev1.Service](c.Context(), c)[0].Annotations, dockercompat.DNSAliases), "shop-broker-1 "+hostname)
		c.down(nil, compose.DownOptions{})
		c.must(c.rollBack(1))
		c.keepsHostnames(hostname)
		c.down(nil, compose.DownOptions{Volumes: true})
		c.must(c.up(broker(2), options{}))
		c.keepsHostnames("")
	})
}

func TestServiceThatAnEarlierReleaseHasStoppedGetsItsLastHostname(t *testing.T) {
	simulate(t, func(c *cluster) {
		hostname := c.deployUnnumbered(broker(1))
		c.must(c.client().Stop(c.Context(), selecting("broker")))
		patch := txn.MetadataPatch("annotations", map[string]any{dockercompat.ReplicaName: nil, dockercompat.ReplicaHostnames: nil})
		c.transact(txn.PatchOp(list[*appsv1.Deployment](c.Context(), c)[0], patch))
		c.must(c.client().Start(c.Context(), nil, compose.StartOptions{}))
		c.keepsHostnames(hostname)
	})
}

func TestUserCanDiscardAKeptHostname(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.deployUnnumbered(broker(1))
		c.must(c.up(broker(1), options{}))
		patch := txn.MetadataPatch("annotations", map[string]any{dockercompat.ReplicaHostnames: nil})
		c.transact(txn.PatchOp(list[*appsv1.Deployment](c.Context(), c)[0], patch))
		c.must(c.up(broker(1), options{}))
		c.keepsHostnames("")
	})
}

func TestJobKeepsItsHostnameWhenItRunsAgain(t *testing.T) {
	simulate(t, func(c *cluster) {
		hostname := c.deployUnnumbered(`services: {task: {image: app, restart: "no"}}`)
		c.must(c.client().Restart(c.Context(), nil, []string{"task"}, false))
		c.equal([]string{list[*batchv1.Job](c.Context(), c)[0].Annotations[dockercompat.ReplicaHostnames]}, hostname)
	})
}

func TestIndexIsThePodsNumber(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.must(c.up(broker(1), options{}))
		pod := list[*corev1.Pod](c.Context(), c)[0]
		c.transact(txn.PatchOp(pod, txn.MetadataPatch("labels", map[string]any{dockercompat.Replica: "2"})))
		_, err := c.client().RunningContainers(c.Context(), "broker", 2, false)
		c.must(err)
		_, err = c.client().RunningContainers(c.Context(), "broker", 1, false)
		c.fails(err, "has no replica 1")
	})
}
