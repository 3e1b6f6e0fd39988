package compose_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unattended"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/version"
	"github.com/musterhq/muster/sdk"
)

const withMigration = `services:
  db: {image: runs, volumes: [data:/data]}
  migrate: {image: succeeds, depends_on: [db]}
  web: {image: runs, depends_on: {migrate: {condition: service_completed_successfully}}}
volumes: {data: {}}`

// deployAsV040 deploys pod templates that lack the options of later releases.
func (c *cluster) deployAsV040(text string, o options) {
	c.Helper()
	file := *c.load(text)
	plain := file.Translate
	file.Translate = func(o translate.Options) (*translate.Plan, error) {
		plan, err := plain(o)
		c.must(err)
		for _, s := range plan.Services {
			unstructured.RemoveNestedField(s.Workload.Object, "spec", "template", "metadata", "annotations", dockercompat.ContainerOptions)
			if s.Workload.GetKind() == "Job" {
				c.must(unstructured.SetNestedField(s.Workload.Object, "earlier", "metadata", "annotations", translate.AnnotationHash))
			}
		}
		return plan, nil
	}
	o.Wait = true
	c.must(errorOf(c.client().Up(c.Context(), file, o)))
	c.takeEvents()
}

func TestEarlierTemplateIsReplacedOnceAndKeepsItsData(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.deployAsV040(broker(1), options{})
		before := list[*corev1.PersistentVolumeClaim](c.Context(), c)[0]
		c.must(c.up(broker(1), options{}))
		c.expect("+broker -broker")
		c.must(c.up(broker(1), options{}))
		c.expect("")
		claims := list[*corev1.PersistentVolumeClaim](c.Context(), c)
		mounted := list[*corev1.Pod](c.Context(), c)[0].Spec.Volumes[0].PersistentVolumeClaim.ClaimName
		c.equal([]string{fmt.Sprint(len(claims)), string(claims[0].UID), mounted}, fmt.Sprint("1 ", before.UID, " ", before.Name))
	})
}

func TestEarlierTaskDoesNotRunAgainForTheSameCommit(t *testing.T) {
	for name, isRepair := range map[string]bool{"repair": true, "retry": false} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(c *cluster) {
				request := commitRequest("shop", 1)
				c.deployAsV040(withMigration, options{Source: &compose.Source{Request: request}})
				request.Repair = isRepair
				c.must(c.deployCommit(request, withMigration))
				c.expect("+db -db +web -web")
				c.must(c.deployCommit(request, withMigration))
				c.expect("")
				c.must(c.deployCommit(commitRequest("shop", 2), strings.Replace(withMigration, "succeeds,", "succeeds, tty: true,", 1)))
				c.expect("-migrate +migrate")
			})
		})
	}
}

func TestEarlierTaskDoesNotRunAgainWithTheSameImage(t *testing.T) {
	simulate(t, func(c *cluster) {
		const file = `services:
  migrate: {image: release, pull_policy: every_20s}
  web: {image: release, pull_policy: every_20s, depends_on: {migrate: {condition: service_completed_successfully}}}`
		c.published.Store(new("one"))
		c.push(file)
		// An interrupted update has reached only the task.
		c.published.Store(new("two"))
		c.deployAsV040(file, options{Services: []string{"migrate"}, Pins: map[string]string{"release": "release@two"}})
		time.Sleep(time.Minute)
		_, err := unattended.CheckImages(c.Context(), c.source(), namespace)
		c.must(err)
		_, err = c.commit(file).UpdateImages(c.Context(), c.source())
		c.must(err)
		c.expect("+web -web")
	})
}

func TestEarlierPodWithAFinishedServiceIsNotRecreatedUnasked(t *testing.T) {
	simulate(t, func(c *cluster) {
		const file = `services: {a: {image: succeeds}, b: {image: succeeds, network_mode: "service:a"}}`
		c.deployAsV040(file, options{})
		time.Sleep(time.Minute)
		c.fails(c.up(file, options{Services: []string{"a"}}), "service b has finished", "nothing was changed")
		c.expect("")
	})
}

func TestEarlierPodStaysOnAnOutdatedNode(t *testing.T) {
	simulate(t, func(c *cluster) {
		const file = "services: {a: {image: runs}}"
		c.deployAsV040(file, options{})
		node := &corev1.Node{Name: "n1"}
		node.Status.NodeInfo.KubeletVersion = version.Kubernetes("v0.4.0")
		_, err := sdk.Create(c.Context(), c.api, node)
		c.must(err)
		c.fails(c.up(file, options{}), "VOLUME", "node n1")
		c.fails(c.client().Stop(c.Context(), selecting("a")), "VOLUME", "node n1")
		c.fails(c.client().Kill(c.Context(), selecting("a"), "SIGKILL"), "VOLUME", "node n1")
		c.states("a=running")
	})
}
