package compose_test

import (
	"fmt"
	"io"
	"testing"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/apply"
	"github.com/musterhq/muster/cmd/muster/internal/application/inventory"
	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
	"github.com/musterhq/muster/sdk"
)

const (
	// placed has a service with a name, an image, an order of updates and a kind of disk. No node has a hard disk.
	placed        = "services: {%s: {image: %s, deploy: {update_config: {order: %s}, placement: {constraints: [node.labels.disk == %s]}}}}"
	noReplacement = "but its replacement cannot start"
)

func TestUpKeepsAServiceWhoseReplacementHasNoNode(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.must(c.up(fmt.Sprintf(placed, "db", "serves", "stop-first", "ssd"), options{}))
		c.expect("+db")
		c.fails(c.up(fmt.Sprintf(placed, "db", "serves", "stop-first", "hdd"), options{}), "nothing was changed", noReplacement, "stop service db first")
		c.fails(c.up(fmt.Sprintf(placed, "renamed", "serves", "start-first", "hdd"), options{RemoveOrphans: true}), noReplacement)
		c.expect("")
		c.must(c.up(fmt.Sprintf(placed, "db", "runs", "stop-first", "ssd"), options{}))
		c.expect("+db -db")
	})
}

func TestRollbackKeepsAServiceWhoseReplacementHasNoNode(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.must(c.up(fmt.Sprintf(placed, "db", "runs", "stop-first", "hdd"), options{}))
		c.must(c.up(fmt.Sprintf(placed, "db", "serves", "stop-first", "ssd"), options{}))
		c.takeEvents()
		c.fails(c.rollBack(1), "nothing was changed", noReplacement)
		c.expect("")
	})
}

func TestUpChecksOnlyWorkingServicesThatStopFirst(t *testing.T) {
	for image, order := range map[string]string{"serves": "start-first", "runs": "stop-first"} {
		simulate(t, func(c *cluster) {
			c.must(c.up(fmt.Sprintf(placed, "db", image, order, "ssd"), options{}))
			c.must(c.up(fmt.Sprintf(placed, "db", image, order, "hdd"), options{}))
		})
	}
}

const placedManifest = `
apiVersion: apps/v1
kind: Deployment
metadata: {name: db}
spec:
  replicas: 1
  strategy: {type: Recreate}
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      containers: [{name: db, image: serves}]
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms: [{matchExpressions: [{key: disk, operator: In, values: [%s]}]}]
`

func TestApplyKeepsAWorkloadWhoseReplacementHasNoNode(t *testing.T) {
	simulate(t, func(c *cluster) {
		deploy := func(disks string) error {
			manifests, err := manifest.Source{}.Parse(fmt.Appendf(nil, placedManifest, disks), "db.yaml")
			c.must(err)
			return apply.Run(c.Context(), apply.Config{
				Client: c.api, Namespace: namespace, Manager: "muster", Options: []sdk.WriteOption{sdk.Force()}, Out: io.Discard, Err: io.Discard,
				Inventory: &inventory.Inventory{Client: c.api, Namespace: namespace, Name: "db"},
			}, manifests)
		}
		c.must(deploy("ssd"))
		c.takeEvents()
		c.fails(deploy("hdd"), "nothing was applied", noReplacement)
		c.expect("")
		c.must(deploy("ssd, hdd"))
		c.takeEvents()
		if sets := names[*appsv1.ReplicaSet](c); len(sets) != 2 {
			c.Errorf("the ReplicaSets are %v", sets)
		}
	})
}
