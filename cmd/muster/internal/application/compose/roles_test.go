package compose_test

import (
	"testing"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/stopped"
)

func TestStopAcknowledgesAServerThatHasExited(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.must(c.up(`services: {db: {image: succeeds, expose: [5432]}, task: {image: succeeds}}`, compose.UpOptions{}))
		time.Sleep(10 * time.Second)
		c.must(c.client().Stop(c.Context(), selecting()))
		for name, want := range map[string]bool{"db": true, "task": false} {
			if got := stopped.Is(c.deploymentNamed(name)); got != want {
				t.Errorf("%s: stopped is %t, want %t", name, got, want)
			}
		}
		c.states("db=0 task=0")
	})
}
