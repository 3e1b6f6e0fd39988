package compose_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/apply"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/inventory"
	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/sdk"
)

// applyConverted deploys the manifests of a Compose file as a Git source deploys manifests.
func (c *cluster) applyConverted(text string) {
	c.Helper()
	plan, err := c.load(text).Translate(translate.Options{Namespace: namespace, Node: "n1"})
	c.must(err)
	objects := plan.Objects
	for _, s := range plan.Services {
		objects = append(objects, s.Workload)
	}
	list, err := json.Marshal(map[string]any{"apiVersion": "v1", "kind": "List", "items": objects})
	c.must(err)
	manifests, err := manifest.Source{}.Parse(list, "converted.json")
	c.must(err)
	tracked := &inventory.Inventory{Client: c.api, Namespace: namespace, Name: "converted"}
	c.must(apply.Run(c.Context(), apply.Config{
		Client: c.api, Namespace: namespace, Manager: "muster", Options: []sdk.WriteOption{sdk.Force()},
		Out: io.Discard, Err: io.Discard, Inventory: tracked, CheckRollouts: true,
	}, manifests))
	time.Sleep(time.Second)
	_, err = tracked.Prune(c.Context(), inventory.Options{Declared: inventory.Declare(manifests, namespace)})
	c.must(err)
}

func disablePruning[T sdk.Object](name string) func(*cluster) {
	return func(c *cluster) {
		patch := map[string]any{"metadata": map[string]any{"annotations": map[string]string{"muster.io/prune": "disabled"}}}
		_, err := sdk.MergePatch[T](c.Context(), c.api, namespace, name, "", patch)
		c.must(err)
	}
}

func autoscale(c *cluster) {
	scaler := &autoscalingv2.HorizontalPodAutoscaler{Namespace: namespace, Name: "a"}
	scaler.Spec.ScaleTargetRef = autoscalingv2.CrossVersionObjectReference{APIVersion: "apps/v1", Kind: "Deployment", Name: "a"}
	_, err := sdk.Create(c.Context(), c.api, scaler)
	c.must(err)
}

// policyCases have the services of two commits, without a service z that stays. pods are the pods that the second commit
// starts and stops, and want describes the Deployments and Services afterwards.
var policyCases = map[string]struct {
	first, second string
	between       func(*cluster)
	pods, want    string
	// wantOfManifests is set for the strategy Recreate, which turns the checks off only in a manifest.
	wantOfManifests string
}{
	"a removed service is deleted": {
		first: "a: {image: runs}", pods: "-a", want: "",
	},
	"an annotation keeps a Service": {
		first: "a: {image: runs}", between: disablePruning[*corev1.Service]("a"), pods: "-a", want: "service/a",
	},
	"an annotation keeps a workload with its Service": {
		first: "a: {image: runs}", between: disablePruning[*appsv1.Deployment]("a"), want: "a:1:rolling service/a",
	},
	"most workloads are held": {
		first: "a: {image: runs}, b: {image: runs}", want: "a:1:rolling b:1:rolling service/a service/b",
	},
	"a kept workload counts as staying": {
		first:   "a: {image: runs}, b: {image: runs}, c: {image: runs}",
		between: disablePruning[*appsv1.Deployment]("a"), want: "a:1:rolling service/a", pods: "-b -c",
	},
	"another host port starts first": {
		first: "a: {image: runs, ports: ['127.0.0.1:7001:80']}", second: "b: {image: runs, ports: ['127.0.0.1:7002:80']}",
		pods: "+b -a", want: "b:1:rolling service/b", wantOfManifests: "b:1: service/b",
	},
	"the same host port stops first": {
		first: "a: {image: runs, ports: ['127.0.0.1:7001:80']}", second: "b: {image: runs, ports: ['127.0.0.1:7001:80']}",
		pods: "-a +b", want: "b:1:rolling service/b", wantOfManifests: "b:1: service/b",
	},
	"a writer of the same volume stops first, and does not roll back": {
		first: "a: {image: runs, volumes: [data:/d]}", second: "b: {image: runs, volumes: [data:/d]}",
		pods: "-a +b", want: "b:1: service/b",
	},
	"an autoscaler keeps its replicas": {
		first: "a: {image: runs}", between: autoscale, second: "a: {image: runs, scale: 2}",
		want: "a:1:rolling service/a service/a-replica-1 service/a-replica-2",
	},
	"zero replicas turn an autoscaler off": {
		first: "a: {image: runs}", between: autoscale, second: "a: {image: runs, scale: 0}", pods: "-a", want: "a:0:rolling service/a",
	},
}

func TestBothExecutorsFollowThePolicy(t *testing.T) {
	executors := map[string]func(*cluster, string){
		"compose":   func(c *cluster, text string) { c.push(text) },
		"manifests": (*cluster).applyConverted,
	}
	file := func(services string) string {
		return "services: {z: {image: runs}, " + services + "}\nvolumes: {data: }"
	}
	for name, test := range policyCases {
		for executor, deploy := range executors {
			t.Run(name+"/"+executor, func(t *testing.T) {
				simulate(t, func(c *cluster) {
					deploy(c, file(test.first))
					c.takeEvents()
					if test.between != nil {
						test.between(c)
					}
					deploy(c, file(test.second))
					c.expect(test.pods)
					want := test.want
					if executor == "manifests" {
						want = cmp.Or(test.wantOfManifests, want)
					}
					c.equal(c.describeExcept("z"), want)
				})
			})
		}
	}
}

// describeExcept returns NAME:REPLICAS:STRATEGY for each Deployment, followed by the Services.
func (c *cluster) describeExcept(name string) (parts []string) {
	for _, d := range list[*appsv1.Deployment](c.Context(), c) {
		if d.Name != name {
			parts = append(parts, fmt.Sprintf("%s:%d:%s", d.Name, *d.Spec.Replicas, d.Annotations[rollout.StrategyAnnotation]))
		}
	}
	for _, service := range names[*corev1.Service](c) {
		if service != name {
			parts = append(parts, "service/"+service)
		}
	}
	return parts
}

func TestRemoveOrphansStartsNoSecondWriterBesideAKeptService(t *testing.T) {
	simulate(t, func(c *cluster) {
		const file = "services: {%s: {image: runs, volumes: ['data:%s']}}\nvolumes: {data: }"
		c.must(c.up(fmt.Sprintf(file, "old", "/var/lib/db/data"), options{}))
		disablePruning[*appsv1.Deployment]("old")(c)
		err := c.up(fmt.Sprintf(file, "new", "/var/lib/db"), options{RemoveOrphans: true})
		c.fails(err, "service old has left the file", "pruning is disabled")
		c.equal(names[*appsv1.Deployment](c), "old")
	})
}

func TestPortOfAKeptServiceNamesTheCommandThatFreesIt(t *testing.T) {
	simulate(t, func(c *cluster) {
		const file = "services: {z: {image: runs}, %s: {image: runs, ports: ['8080:80']}}"
		_, err := c.commit(fmt.Sprintf(file, "old")).Deploy(c.Context(), c.source())
		c.fails(err, "has no address") // The fake cluster has no load balancer.
		disablePruning[*appsv1.Deployment]("old")(c)
		for _, s := range list[*corev1.Service](c.Context(), c) {
			if s.Spec.Type == corev1.ServiceTypeLoadBalancer {
				s.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.1", Ports: []corev1.PortStatus{{Port: 8080}}}}
				_, err := sdk.UpdateStatus(c.Context(), c.api, s)
				c.must(err)
			}
		}
		next := fmt.Sprintf(file, "new")
		_, err = c.commit(next).Deploy(c.Context(), c.source())
		c.fails(err, "still belongs to service old: pruning is disabled")
		c.fails(c.up(next, options{RemoveOrphans: true}), "still belongs to service old: pruning is disabled")
	})
}

func TestAnnotationInTheFileKeepsAService(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.must(c.up("services: {web: {image: runs}, old: {image: runs, annotations: {muster.io/prune: disabled}}}", options{}))
		c.must(c.up("services: {web: {image: runs}}", options{RemoveOrphans: true}))
		c.equal(names[*appsv1.Deployment](c), "old web")
	})
}
