package compose_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"

	"github.com/musterhq/muster/internal/model/localvolume"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/sdktest"
)

// schedule assigns a pod with node affinity to the node "fast", and reports whether the pod can run.
func (c *cluster) schedule(ctx context.Context, pod *corev1.Pod) bool {
	if pod.Spec.Affinity == nil || pod.Spec.Affinity.NodeAffinity == nil || pod.Spec.NodeName != "" {
		return true
	}
	node := &corev1.Node{}
	node.Labels = map[string]string{corev1.LabelHostname: "fast", "disk": "ssd"}
	if matches, _ := nodeaffinity.GetRequiredNodeAffinity(pod).Match(node); !matches {
		pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodScheduled, Status: "False", Message: "no match"}}
		_, _ = sdk.UpdateStatus(ctx, c.api, pod)
		return false
	}
	pod.Spec.NodeName = "fast"
	_, _ = c.api.Transact(ctx, sdk.UpdateOp(pod))
	return false
}

func (c *cluster) forbidNodes() {
	c.fake.Fail(func(_ string, request any) error {
		if list, ok := request.(*apiv1.ListRequest); ok && list.GetType() == sdk.TypeNameOf[*corev1.Node]() {
			return sdktest.Refuse(apierrors.NewForbidden(corev1.Resource("nodes"), "", errors.New("no permission")))
		}
		return nil
	})
}

const withConstraints = `
services:
  app: {image: runs, volumes: ["./state/db:/data"], deploy: {placement: {constraints: [%s]}}}
  db: {image: runs, volumes: ["./state/db:/data"], deploy: {placement: {constraints: [%s]}}}`

// The fake cluster cannot import, so the error shows the node that the import has requested.
func TestCopyHonoursConstraintsWithoutListingNodes(t *testing.T) {
	const rejected = "no node is known to meet the platform and placement constraints"
	for _, test := range []struct{ app, db, want string }{
		{"", "node.hostname == N2", " on node n2: "},
		{"node.hostname != n1", "node.hostname == n2", " on node n2: "},
		{"", "node.labels.disk == ssd", " on node fast: "},
		{"node.hostname != n1", "", " on node fast: "},
		{"node.labels.disk == hdd", "node.labels.disk == ssd", rejected},
		{"node.hostname == n1", "node.hostname == n2", rejected},
	} {
		simulate(t, func(c *cluster) {
			c.forbidNodes()
			c.writeRows("precious")
			c.fails(c.up(fmt.Sprintf(withConstraints, test.app, test.db), options{}), test.want)
			c.equal(names[*corev1.Pod](c), "")
		})
	}
}

func TestEmptySharedVolumeGoesToTheRequiredHost(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.forbidNodes()
		c.must(c.up(fmt.Sprintf(withConstraints, "", "node.hostname == n2"), options{}))
		claim := list[*corev1.PersistentVolumeClaim](c.Context(), c)[0]
		c.equal([]string{claim.Annotations[localvolume.AnnotationProvisionOn]}, "n2")
	})
}

func TestNothingIsCopiedWhileNoListedNodeMeetsTheConstraints(t *testing.T) {
	simulate(t, func(c *cluster) {
		node := &corev1.Node{}
		node.Name = "unlabelled"
		_, err := sdk.Create(c.Context(), c.api, node)
		c.must(err)
		c.writeRows("precious")
		c.fails(c.up(fmt.Sprintf(withConstraints, "", "node.labels.disk == hdd"), options{}), "is not copied, because no node is known")
	})
}
