package compose_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/sdk"
)

func TestCommandsKeepThePodOfADeletedClaim(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.must(c.up("services: {web: {image: runs, depends_on: [db]}, db: {image: runs, volumes: ['data:/data']}}\nvolumes: {data: }", options{}))
		c.expect("+db +web")
		c.deleteClaimInUse()

		const refusal = "exists only while its pods do"
		asked := errors.New("asked")
		down := compose.DownOptions{Confirm: func(compose.DownPlan) error { return asked }}
		c.fails(c.client().Down(c.Context(), nil, down), refusal)
		c.fails(c.client().Restart(c.Context(), nil, nil, true), refusal)
		c.expect("")
		down.Volumes = true
		c.fails(c.client().Down(c.Context(), nil, down), "asked")
	})
}

func TestUpKeepsAStoppedPodOfADeletedClaim(t *testing.T) {
	for _, service := range []string{"image: crashes", "image: succeeds", "image: succeeds, restart: 'no'"} {
		simulate(t, func(c *cluster) {
			file := "services: {db: {" + service + ", volumes: ['data:/data']}}\nvolumes: {data: }"
			_ = c.up(file, options{}) // A crash is an error.
			time.Sleep(time.Minute)
			c.expect("+db")
			c.deleteClaimInUse()
			c.fails(c.up(file, options{}), "is being deleted: to keep its data")
			external := strings.Replace(file, "{data: }", "{data: {external: true}}", 1)
			c.fails(c.up(external, options{}), "exists only while its pods do")
			c.expect("")
		})
	}
}

// deleteClaimInUse schedules the pods, and deletes the project's only PVC.
func (c *cluster) deleteClaimInUse() {
	for _, pod := range list[*corev1.Pod](c.Context(), c) {
		pod.Spec.NodeName = "node"
		_, err := c.api.Transact(c.Context(), sdk.UpdateOp(pod))
		c.must(err)
	}
	claim := list[*corev1.PersistentVolumeClaim](c.Context(), c)[0]
	claim.Finalizers = []string{"kubernetes.io/pvc-protection"}
	claim, err := sdk.Update(c.Context(), c.api, claim)
	c.must(err)
	claim.Status.Phase = corev1.ClaimBound
	_, err = sdk.UpdateStatus(c.Context(), c.api, claim)
	c.must(errors.Join(err, sdk.Delete[*corev1.PersistentVolumeClaim](c.Context(), c.api, namespace, claim.Name, sdk.DeleteOptions{})))
}
