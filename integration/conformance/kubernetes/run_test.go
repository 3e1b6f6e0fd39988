package conformance_test

import (
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/musterhq/muster/integration/conformance/kubernetes"
)

// fakeGinkgo prints its arguments, and copies the report for its first argument, which is --procs.
const fakeGinkgo = `#!/bin/sh
echo "$@"
for argument; do
	case $argument in --json-report=*) cp "$(dirname "$0")/$1" "${argument#*=}" ;; esac
done
`

func TestToleranceSpecRunsAlone(t *testing.T) {
	const tolerance = "with small scale-up, large scale-down tolerances"
	hpa := func(state, text string) map[string]any { return spec(state, "sig-autoscaling", text, "Feature:HPA") }
	dir := t.TempDir()
	for name, content := range map[string]io.Reader{
		"ginkgo":    strings.NewReader(fakeGinkgo),
		"--procs=1": report(t, hpa("passed", tolerance), hpa("skipped", "scales")),
		"--procs=3": report(t, hpa("skipped", tolerance), hpa("passed", "scales")),
	} {
		data, err := io.ReadAll(content)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), data, 0o700); err != nil {
			t.Fatal(err)
		}
	}

	got, err := conformance.Run(t.Context(), conformance.Options{
		Ginkgo: filepath.Join(dir, "ginkgo"), Dir: dir, Procs: 3, Choice: conformance.Autoscaling, Focus: regexp.MustCompile(""),
	})
	want := []conformance.Spec{
		{"[sig-autoscaling] Pods " + tolerance, conformance.Passed, "", 2 * time.Second},
		{"[sig-autoscaling] Pods scales", conformance.Passed, "", 2 * time.Second},
	}
	if err != nil || !cmp.Equal(got, want) {
		t.Fatalf("%v: %s", err, cmp.Diff(want, got))
	}
	for log, flag := range map[string]string{"alone/suite.log": "--focus=" + tolerance, "suite.log": "--skip=" + tolerance} {
		arguments, err := os.ReadFile(filepath.Join(dir, log))
		if err != nil || !strings.Contains(string(arguments), flag) {
			t.Errorf("%s has %q, %v; want %s", log, arguments, err, flag)
		}
	}
}
