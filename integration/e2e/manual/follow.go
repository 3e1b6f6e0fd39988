package manual

import (
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/doctest/page"
	"github.com/musterhq/muster/internal/testing/poll"
)

// delayed matches the commands whose output follows the controllers with a delay. A reader would repeat them.
var delayed = regexp.MustCompile(`^(curl|muster status|muster rollout status .*--watch=false)`)

// Blocks returns the code blocks of a page. The name is relative to the directory docs.
func Blocks(t *testing.T, name string) []page.Block {
	t.Helper()
	p, err := page.Read(filepath.Join(harness.Root(), "docs", name))
	if err != nil {
		t.Fatal(err)
	}
	return p.Blocks
}

// Follow runs the commands of the console blocks in one shell, and checks their output.
func Follow(t *testing.T, shell harness.Shell, blocks ...page.Block) {
	t.Helper()
	for _, block := range blocks {
		if block.Language != "console" {
			continue
		}
		steps, err := Steps(block)
		if err != nil {
			t.Fatal(err)
		}
		for _, step := range steps {
			take(t, shell, step)
		}
	}
}

func take(t *testing.T, shell harness.Shell, step Step) {
	t.Helper()
	begin, out := time.Now(), ""
	try := func() (err error) {
		out, err = shell.Run(t.Context(), step.Command)
		return step.CheckResult(out, err)
	}
	err := try()
	if err != nil && delayed.MatchString(step.Command) {
		err = poll.Until(t.Context(), try)
	}
	t.Logf("line %d: %s (%v)\n%s", step.Line, step.Command, time.Since(begin).Round(10*time.Millisecond), out)
	if err != nil {
		t.Fatalf("line %d: %v", step.Line, err)
	}
}
