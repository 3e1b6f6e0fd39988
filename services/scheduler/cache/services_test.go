package cache_test

import (
	"strconv"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/services/scheduler/cache"
	"github.com/musterhq/muster/services/scheduler/core"
)

func TestReplicasSpreadDespiteTheirOwnServices(t *testing.T) {
	c := cache.New(nil)
	for _, name := range []string{"a", "b"} {
		n := node(name)
		n.Labels = map[string]string{corev1.LabelHostname: name}
		c.SetNode(n)
	}
	var pods []*core.Pod
	for i := range 2 {
		p := pod("web-"+strconv.Itoa(i+1), "")
		p.Spec.Containers[0].Resources = corev1.ResourceRequirements{}
		p.Labels = map[string]string{"app": "web", dockercompat.Replica: strconv.Itoa(i + 1)}
		c.SetService(nil, &corev1.Service{Namespace: "default", Name: p.Name, Spec: corev1.ServiceSpec{Selector: p.Labels}})
		pods = append(pods, core.NewPod(p))
	}
	other := pod("other", "b") // Without spreading, the emptier node gets both replicas.
	other.Spec.Containers[0].Resources.Requests = corev1.ResourceList{"cpu": resource.MustParse("300m")}
	c.SetPod(other)
	if placed := c.Place(pods); placed[0].Node.Name == placed[1].Node.Name {
		t.Errorf("both replicas are on node %s", placed[0].Node.Name)
	}
}
