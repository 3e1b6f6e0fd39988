package compose_test

import (
	"testing"
	"time"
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
