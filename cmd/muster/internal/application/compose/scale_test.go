package compose_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
)

func TestScalingAJobKeepsItsDependents(t *testing.T) {
	simulate(t, func(c *cluster) {
		const text = `services:
  db: {image: app, restart: "no", scale: %d}
  web: {image: app, depends_on: {db: {condition: service_started, restart: true}}}`
		c.must(errorOf(c.client().Up(c.Context(), *c.load(fmt.Sprintf(text, 1)), compose.UpOptions{})))
		c.expect("+db +web")
		c.must(errorOf(c.client().Up(c.Context(), *c.load(fmt.Sprintf(text, 0)), compose.UpOptions{})))
		c.mu.Lock()
		defer c.mu.Unlock()
		if strings.Contains(fmt.Sprint(c.events), "web") || !strings.Contains(c.output.String(), "a Job cannot be scaled") {
			c.Errorf("pods: %v\n%s", c.events, &c.output)
		}
	})
}
