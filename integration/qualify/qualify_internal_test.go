package qualify

import (
	"context"
	"io"
	"reflect"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
)

const commitAll = "git add -A; git -c user.name=test -c user.email=test@example.com -c commit.gpgsign=false commit -qm change"

func newCheckout(t *testing.T) Checkout {
	c := Checkout(t.TempDir())
	c.shell(t, "git init -q; git config status.showUntrackedFiles no; echo build >.gitignore; mkdir -p build/test; "+commitAll)
	return c
}

func (c Checkout) shell(t *testing.T, script string) string {
	t.Helper()
	out, err := harness.Output(t.Context(), "sh", "-ec", `cd "$0"; `+script, string(c))
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// traced returns a suite that appends its name to build/ran.
func traced(name, command string) Suite {
	return Suite{Name: name, Command: "printf " + name + " >>build/ran; " + command, report: lines("^(ok)", "^(FAIL)")}
}

func TestRunRepeatsOnlyWhatHasNotPassed(t *testing.T) {
	c := newCheckout(t)
	suites := []Suite{traced("a", "echo ok; test -e build/fixed"), traced("b", "echo ok")}
	for _, step := range []struct {
		before, keepAfter, ran string
		qualified              bool
	}{
		{before: "git tag v1; touch feature.go; " + commitAll, ran: "ab"},
		{before: "touch build/fixed", ran: "a", qualified: true},
		{before: "touch README.md CHANGELOG.md; " + commitAll, qualified: true},
		{before: "touch main.go; " + commitAll, keepAfter: "v1", qualified: true},
		{before: "rm build/fixed", ran: "ab"},
		{before: "true", keepAfter: "v1", ran: "a"},
		{before: "git tag v2; touch next.go build/fixed; " + commitAll, keepAfter: "v2", ran: "ab", qualified: true},
	} {
		c.shell(t, ": >build/ran; "+step.before)
		if err := c.Run(t.Context(), suites, step.keepAfter, io.Discard); err != nil {
			t.Fatal(err)
		}
		ran, err := c.shell(t, "cat build/ran"), c.Status(t.Context(), suites, step.keepAfter, io.Discard)
		if ran != step.ran || (err == nil) != step.qualified {
			t.Errorf("%+v: ran %q, and the status is %v", step, ran, err)
		}
	}
}

func TestCIAndConformanceRunAgainAfterEveryFix(t *testing.T) {
	c := newCheckout(t)
	suites := []Suite{traced("ci", "echo ok"), traced("conformance", "echo ok"), traced("chaos", "echo ok")}
	c.shell(t, "git tag v1; touch feature.go; "+commitAll)
	if err := c.Run(t.Context(), suites, "v1", io.Discard); err != nil {
		t.Fatal(err)
	}
	c.shell(t, "touch fix.go; "+commitAll)
	if err := c.Status(t.Context(), suites, "v1", io.Discard); err == nil || !strings.HasSuffix(err.Error(), ": ci, conformance") {
		t.Errorf("the status after a fix is %v", err)
	}
}

// interrupter cancels a run when the suite b starts.
type interrupter context.CancelFunc

func (cancel interrupter) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "b.log") {
		cancel()
	}
	return len(line), nil
}

func TestRunRecordsOnlyCompleteRunsOfOneCommit(t *testing.T) {
	for command, want := range map[string]string{"true": "interrupted", "touch main.go": "sources changed", "touch main.go; " + commitAll: "sources changed"} {
		c := newCheckout(t)
		ctx, cancel := context.WithCancel(t.Context())
		progress := io.Discard
		if want == "interrupted" {
			progress = interrupter(cancel)
		}
		err := c.Run(ctx, []Suite{traced("a", "echo ok"), traced("b", "echo ok; "+command)}, "", progress)
		cancel()
		if record := c.shell(t, "ls "+recordDir); err == nil || !strings.Contains(err.Error(), want) || record != "a.json\n" {
			t.Errorf("%s: the error is %v, and the record has %q", command, err, record)
		}
	}
}

func TestSuiteWithoutFreshPassesFails(t *testing.T) {
	const pass, fail = `echo '{"Action":"pass","Test":"TestA"}' >>build/test/x.json;`, `echo '{"Action":"fail","Test":"TestB"}' >>build/test/x.json`
	for command, want := range map[string]string{pass: "", "true": "the suite reported no results", pass + fail: "tests failed", pass + "false": "exit status 1"} {
		c := newCheckout(t)
		c.shell(t, pass)
		if err := c.Run(t.Context(), []Suite{{Name: "a", Command: command, report: goTestEvents("x")}}, "", io.Discard); err != nil {
			t.Fatal(err)
		}
		if r, err := c.load("a"); err != nil || r.Error != want {
			t.Errorf("%s: %#v, %v; want the error %q", command, r, err, want)
		}
	}
}

func TestReportsKeepReasons(t *testing.T) {
	const log = "=== RUN   TestA\r\n=== RUN   TestA/x\n    a_test.go:1: no GPU\n=== RUN   TestA/y\n    a_test.go:2: wrong\n=== RUN   TestA/z\n" +
		"--- FAIL: TestA (0.00s)\n    --- SKIP: TestA/x (0.00s)\n    --- FAIL: TestA/y (0.00s)\n    --- PASS: TestA/z (0.00s)\r\nFAIL\n"
	const list = `[{"name":"TestA/x","state":"skipped","why":"no GPU"},{"name":"TestA/y","state":"unasked","why":"wrong"},{"state":"passed"}]`
	want := Result{Passed: 1, Skipped: Cases{"no GPU": {"TestA/x"}}, Failed: Cases{"wrong": {"TestA/y"}}}
	for report, f := range map[string]format{log: goTestLog("", 1), list: specs} {
		got := Result{Failed: Cases{}, Skipped: Cases{}}
		if err := f.parse([]byte(report), &got); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %#v, %v", report, got, err)
		}
	}
}

func TestPublishReplacesOnlyBlocks(t *testing.T) {
	c := newCheckout(t)
	c.shell(t, `mkdir -p results docs/explanation
printf 'a\n<!-- results: x -->\nold\n<!-- end -->\nb\n' | tee `+strings.Join(pages, " ")+`
echo '{{define "x"}}{{(benchmark "b").Cells "put" "peer" "nomad"}}{{end}}' >results/tables.tmpl`)
	if err := c.Publish(); err == nil {
		t.Error("a table was published without a result")
	}
	c.shell(t, `echo '{"figures": [{"name": "put", "value": 12345.6, "peer": 1.234, "unit": "/s"}]}' >results/b.json`)
	if err := c.Publish(); err != nil {
		t.Fatal(err)
	}
	const want = "a\n<!-- results: x -->\n\n12,346/s | 1.23/s | Not measured\n\n<!-- end -->\nb\n"
	if got := c.shell(t, "cat README.md"); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestTablesShowTheOutcomeAndCommitOfEachRun(t *testing.T) {
	c := newCheckout(t)
	c.shell(t, `mkdir -p results docs/explanation integration
cp '`+Checkout(harness.Root()).path("integration", "suites.yaml")+`' integration
cp '`+Checkout(harness.Root()).path(recordDir, "tables.tmpl")+`' results
printf '<!-- results: %s -->\n<!-- end -->\n' suites conformance | tee `+strings.Join(pages, " "))
	results := map[string]*Result{
		"ci":          {Command: ".ci/run", Commit: "0123456789ab", Passed: 3},
		"conformance": {Command: "make conformance ARGS='-procs 8'", Commit: "abcdef012345", Passed: 5, Error: "tests failed", Failed: Cases{"timeout": {"a", "b"}}},
	}
	for suite, r := range results {
		if err := c.save(suite, r); err != nil {
			t.Fatal(err)
		}
	}
	files, err := c.render()
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"ci.json) | 3 | 0 | 0 | 01234567 |",
		"conformance.json) | 5 | 2 | 0 | abcdef01 |",
		"Commit abcdef01 failed its run",
		"`chaos`",
	} {
		if !strings.Contains(files["README.md"], want) {
			t.Errorf("the page lacks %q:\n%s", want, files["README.md"])
		}
	}
}
