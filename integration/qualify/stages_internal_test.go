package qualify

import (
	"slices"
	"testing"
)

func TestOnlyTheOutermostStagesAreRecorded(t *testing.T) {
	const output = `
== Stages
    7 s     9 s of CPU  test-unit-quick        ok
    7 s  in total

== Stages
    8 s    10 s of CPU  test                   ok
  635 s  1001 s of CPU  test-e2e               FAILED
  643 s  in total
`
	want := []Stage{{"test", 8, 10}, {"test-e2e", 635, 1001}}
	if got := stagesIn(output); !slices.Equal(got, want) {
		t.Errorf("the stages are %v, want %v", got, want)
	}
	if got := stagesIn("ok\n"); got != nil {
		t.Errorf("a suite without stages has %v", got)
	}
}
