package compose_test

import (
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/musterhq/muster/internal/model/completion"
	"github.com/musterhq/muster/sdk"
)

func TestRestartRepeatsOnlyEnabledTasks(t *testing.T) {
	for policy, again := range map[string]string{"'no'": "-seed +seed", "on-failure": "+seed -seed"} {
		simulate(t, func(c *cluster) {
			file := func(profiles string) string {
				return "services: {seed: {image: succeeds, restart: " + policy + ", profiles: [" + profiles + "]}}"
			}
			expect := func(err error, events string) {
				c.Helper()
				c.must(err)
				time.Sleep(6 * time.Second)
				c.expect(events)
			}
			expect(c.up(file(""), options{}), "+seed")
			expect(c.client().Restart(c.Context(), nil, nil, true), "")
			expect(c.client().Restart(c.Context(), c.load(file("setup")), nil, true), "")
			expect(c.client().Restart(c.Context(), nil, []string{"seed"}, true), again)
			expect(c.client().Restart(c.Context(), c.load(file("")), nil, true), again)
			expect(c.up(file(""), options{}), again)
		})
	}
}

func TestRestartSparesAFinishedTaskInTheSamePod(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.must(c.up("services: {db: {image: runs}}", options{}))
		deployment := func() *appsv1.Deployment { return list[*appsv1.Deployment](c.Context(), c)[0] }
		for container, wantRerun := range map[string]bool{"seed": false, "db": true} {
			d := deployment()
			hash := completion.Hash(&d.Spec.Template)
			d.Annotations[completion.Annotation] = completion.Record{{Template: hash, Replicas: 1, Containers: []string{container}}}.String()
			_, err := sdk.Update(c.Context(), c.api, d)
			c.must(err)
			c.must(c.client().Restart(c.Context(), nil, []string{"db"}, true))
			if rerun := completion.Hash(&deployment().Spec.Template) != hash; rerun != wantRerun {
				c.Errorf("a restart of db runs the finished container %s again: %v, want %v", container, rerun, wantRerun)
			}
		}
	})
}
