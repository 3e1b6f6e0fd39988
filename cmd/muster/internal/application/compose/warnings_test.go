package compose_test

import (
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
)

// prints checks the output of the last command. A part that begins with ! must be absent.
func (c *cluster) prints(parts ...string) {
	c.Helper()
	for _, part := range parts {
		text, absent := strings.CutPrefix(part, "!")
		want := 1
		if absent {
			want = 0
		}
		if strings.Count(c.output.String(), text) != want {
			c.Errorf("want %q %d times in:\n%s", text, want, &c.output)
		}
	}
}

func TestWarningsArePrintedOnce(t *testing.T) {
	simulate(t, func(c *cluster) {
		const file = "services:\n  web: {image: runs, cpu_shares: 5}\n  tool: {image: runs, pids_limit: 5, profiles: [tools]}"
		c.must(c.up(file, options{}))
		c.prints("cpu_shares has no effect", "--dry-run", "runs web twice")
		c.must(c.up("# The lines move.\n"+file, options{}))
		c.prints("!Warning", "!Note")
		c.must(c.up(file, options{DryRun: true}))
		c.prints("cpu_shares has no effect", "runs web twice", "No changes")

		withTool := strings.Replace(file, ", profiles: [tools]", "", 1)
		c.must(c.up(withTool, options{}))
		c.prints("!cpu_shares", "pids_limit has no effect", "runs tool twice")
		c.must(c.up(file, options{}))
		c.must(c.up(withTool, options{}))
		c.prints("!Warning", "!Note")

		c.must(c.up(strings.Replace(file, ", cpu_shares: 5", "", 1), options{}))
		c.must(c.up(file, options{}))
		c.prints("cpu_shares has no effect")
		c.must(c.up(file, options{Paste: &compose.Paste{}}))
		c.prints("cpu_shares has no effect", "!--dry-run")
	})
}

func TestWarningsAreRememberedAsLongAsTheData(t *testing.T) {
	simulate(t, func(c *cluster) {
		const file = `{services: {web: {image: runs, cpu_shares: 5, volumes: ["data:/data"]}}, volumes: {data: {}}}`
		c.must(c.up(file, options{}))
		c.down(c.load(file), compose.DownOptions{})
		c.must(c.up(file, options{}))
		c.prints("!cpu_shares")
		c.down(c.load(file), compose.DownOptions{Volumes: true})
		c.must(c.up(file, options{}))
		c.prints("cpu_shares")
	})
}

func TestOnlyWorkersThatOverlapAreNamed(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.must(c.up(`
services:
  cron: {image: runs}
  api: {image: runs, expose: [80]}
  many: {image: runs, scale: 2}
  ordered: {image: runs, deploy: {update_config: {order: stop-first}}}
  worker: {image: runs}`, options{DryRun: true}))
		c.prints("runs cron, worker twice", "order: stop-first")
	})
}

func TestSkipIsRemembered(t *testing.T) {
	simulate(t, func(c *cluster) {
		const socket = `, volumes: ["/var/run/docker.sock:/s"]`
		const file = "services: {web: {image: runs" + socket + "}, a: {image: runs}, b: {image: runs}}"
		c.must(c.up(file, options{Skip: []string{"a", "web:/s"}}))
		c.expect("+b +web")
		c.down(c.load(file), compose.DownOptions{})
		c.must(c.up(file, options{}))
		c.takeEvents()
		c.must(c.up(file, options{Skip: []string{"b"}}))
		c.must(c.up(file, options{}))
		c.prints("a: skipped", "b: skipped")
		c.must(c.client().Start(c.Context(), c.load(file), compose.StartOptions{}))
		c.prints("!not deployed")
		c.expect("")

		c.must(c.up(file, options{Services: []string{"a"}}))
		c.expect("+a")
		c.must(c.up(file, options{}))
		c.prints("!a: skipped", "b: skipped")
		c.fails(c.up(file, options{Skip: []string{compose.NoSkip}}), "no Docker API")
		c.fails(c.up(file, options{Paste: &compose.Paste{}}), "no Docker API")

		c.must(c.up("services: {web: {image: runs}, a: {image: runs}}", options{})) // The skipped service and mount have left the file.
		c.fails(c.up(file, options{}), "no Docker API")
	})
}
