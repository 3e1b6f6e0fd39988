package qualify

import (
	"encoding/json"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
)

func suiteNamed(t *testing.T, name string) Suite {
	t.Helper()
	all, err := Checkout(harness.Root()).Suites()
	if err != nil {
		t.Fatal(err)
	}
	return all[slices.IndexFunc(all, func(s Suite) bool { return s.Name == name })]
}

func TestSuitesReadFailedRuns(t *testing.T) {
	for _, c := range []struct {
		suite, report string
		passed        int
		failed        string
	}{
		{"cyclonus", "passed   1.2s  1 of 2: a\nFAILED 101.0s  2 of 2: b\n\npassed  failed  tag\nFAILED 2 of 2: b\n", 1, "2 of 2: b"},
		{"chaos-sim", "seed 1: 5 operations\nseed 2: 5 operations\n--- FAIL: TestSeeds\nseed 2 failed. Try it again\n", 1, "seed 2"},
		{"chaos", "  1.0s  round 1, seed 17: 5 operations\n  2.0s  round 2, seed 18: 5 operations\n" +
			"  2.0s  round 2, seed 18: FAILED\nchaos: round 2, seed 18: FAILED\n", 1, "round 2, seed 18"},
		{"chaos", "  1.0s  round 1, seed 17: 5 operations\n--- FAIL: TestCombined (1.00s)\n", 1, "--- FAIL: TestCombined"},
		{"fuzz", "FuzzA   ./a\n  elapsed: 30s\nFuzzA   ./b\n  elapsed: 30s\nFuzzB   ./b\nfuzz: elapsed: 1s\nfuzz: FuzzB failed; to reproduce\n", 2, "FuzzB"},
		{"test-package", "---    3s  apt install\nFAIL: apt install\n", 0, "apt install"},
		{"conformance-ipvs", "passed     1.0s  a\npassed     2.0s  a\nfailed    10.0s  b\n         why\nunasked    0.0s  c\n", 1, "b, c"},
		{"test-wan", "=== RUN   TestA\n--- PASS: TestA (0.00s)\n=== RUN   TestB\npanic: test timed out after 1h0m0s\n", 1, "TestB"},
		{"race", `{"Action":"fail","Package":"a","Test":"TestA"} {"Action":"fail","Package":"a"} {"Action":"fail","Package":"b"}`, 0, "a TestA, b"},
		{"bench-wan", "--- FAIL: BenchmarkA\n", 0, "BenchmarkA"},
	} {
		r := Result{Error: "exit status 2", Failed: Cases{}, Skipped: Cases{}}
		err := suiteNamed(t, c.suite).report.parse([]byte(c.report), &r)
		failed := slices.Concat(slices.Collect(maps.Values(r.Failed))...)
		slices.Sort(failed)
		if err != nil || r.Passed != c.passed || strings.Join(failed, ", ") != c.failed {
			t.Errorf("%s: %d passed and %q failed, %v; want %d and %q", c.suite, r.Passed, failed, err, c.passed, c.failed)
		}
	}
}

func TestSkippedConformanceSpecFails(t *testing.T) {
	r := Result{Failed: Cases{}, Skipped: Cases{}}
	if suiteNamed(t, "conformance").report.parse([]byte(`[{"state":"passed"},{"state":"skipped","why":"one node"}]`), &r) == nil {
		t.Errorf("the suite passed with %v", &r)
	}
}

func TestBenchmarksKeepFigures(t *testing.T) {
	const output = "go test -bench Dashboard\ngoos: linux\nBenchmarkDashboard\n    /pods: first row: 120 ms\n    main_test.go:3: 5 pods\nBenchmarkDashboard-2 \t 1\t 9 ns/op\nPASS\n"
	for _, c := range [][3]string{
		{"bench-dashboard", output, `["/pods: first row: 120 ms","BenchmarkDashboard-2 \t 1\t 9 ns/op"]`},
		{"bench-ingress", "null\n", ""},
	} {
		var r Result
		if err := suiteNamed(t, c[0]).report.parse([]byte(c[1]), &r); err != nil || string(r.Figures) != c[2] {
			t.Errorf("%s: %s, %v; want %s", c[0], r.Figures, err, c[2])
		}
	}
}

func TestRecordHasNoPrivateNames(t *testing.T) {
	t.Setenv("GOPROXY", "http://user:secret@cache.example.com:8080/go")
	c := newCheckout(t)
	command := `printf '=== RUN   TestA\n    a_test.go:1: %s %s %s %s lookup cache.example.com\n--- FAIL: TestA (0.00s)\nFAIL\n' \
		"$PWD" "${TMPDIR:-/tmp}/x" "$(go env GOMODCACHE)/x" "$GOPROXY"`
	if err := c.Run(t.Context(), []Suite{{Name: "a", Command: command, report: goTestOutput}}, "", io.Discard); err != nil {
		t.Fatal(err)
	}
	r, err := c.load("a")
	if err != nil {
		t.Fatal(err)
	}
	const want = `{". $TMPDIR/x $GOMODCACHE/x https://REGISTRY/go lookup REGISTRY":["TestA"]}`
	if got, err := json.Marshal(r.Failed); err != nil || string(got) != want {
		t.Errorf("got %s, %v; want %s", got, err, want)
	}
}
