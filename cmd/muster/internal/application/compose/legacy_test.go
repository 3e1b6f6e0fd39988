package compose_test

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/version"
	"github.com/musterhq/muster/sdk"
)

// level5Deployments returns the Deployments that do not have the template of v0.4.0.
func (c *cluster) level5Deployments() (found []string) {
	for _, d := range list[*appsv1.Deployment](c.Context(), c) {
		if dockercompat.NeedsLevel5(d.Spec.Template.Annotations) {
			found = append(found, d.Name)
		}
	}
	return found
}

func TestUnchangedServicesKeepTheirTemplates(t *testing.T) {
	const text = `services:
  a: {image: app, working_dir: /srv}
  b: {image: app, depends_on: [a]}
  c: {image: app, depends_on: [b]}
  task: {image: app, depends_on: [c], restart: "no"}`
	simulate(t, func(c *cluster) {
		file := *c.load(text)
		plain := file.Translate
		file.Translate = func(o translate.Options) (*translate.Plan, error) {
			o.BelowLevel5 = true
			return plain(o)
		}
		c.must(errorOf(c.client().Up(c.Context(), file, compose.UpOptions{})))
		c.expect("+a +b +c +task")
		for _, advises := range []int{1, 0} {
			c.must(c.up(text, compose.UpOptions{}))
			if strings.Count(c.output.String(), "unchanged services (a, b, c, task)") != advises {
				c.Errorf("want the advice %d times:\n%s", advises, &c.output)
			}
			c.expect("")
		}
		edited := strings.Replace(text, ", working_dir: /srv", "", 1)
		c.must(c.up(edited, compose.UpOptions{}))
		c.equal(c.level5Deployments(), "a")
		edited = strings.Replace(edited, "[a]", "[a], devices: [/dev/fuse]", 1) // v0.4.0 rejects the device.
		c.must(c.up(edited, compose.UpOptions{}))
		c.equal(c.level5Deployments(), "a b")
		c.must(c.up(edited, compose.UpOptions{Services: []string{"c"}, ForceRecreate: true}))
		c.must(c.up(edited, compose.UpOptions{}))
		c.expect("+a -a +b -b +c -c")
		c.equal(c.level5Deployments(), "a b c")
	})
}

func TestOutdatedNodeCanRunTheServices(t *testing.T) {
	simulate(t, func(c *cluster) {
		node := &corev1.Node{}
		node.Name = "n1"
		node, err := sdk.Create(c.Context(), c.api, node)
		c.must(err)
		node.Status.NodeInfo.KubeletVersion = version.Kubernetes("v0.4.0")
		_, err = sdk.UpdateStatus(c.Context(), c.api, node)
		c.must(err)
		c.must(c.up("services: {a: {image: runs}}", compose.UpOptions{}))
		c.equal(c.level5Deployments(), "")
		if !strings.Contains(c.output.String(), "node n1 has an older version") {
			c.Errorf("the output is %s", &c.output)
		}
		c.fails(c.client().Stop(c.Context(), selecting("a")), "VOLUME", "node n1")
		c.fails(c.client().Kill(c.Context(), selecting("a"), "SIGKILL"), "VOLUME", "node n1")
		c.states("a=running")
	})
}
