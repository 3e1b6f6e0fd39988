package once_test

import (
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/once"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/report"
)

func TestWarningAboutOneOffContainersIsPrintedOnce(t *testing.T) {
	var output strings.Builder
	var stored []string
	for _, name := range []string{"web-run-a", "", "web-run-b"} { // A complete `up` lies between the runs.
		log := once.Log{Output: report.To(report.Terminal{Err: &output}), Known: stored, OneOff: name}
		if name != "" {
			log.Warnf("container %s runs as root", name)
		}
		stored = log.Merge(stored, func(string) bool { return name == "" })
	}
	if got := output.String(); got != "Warning: container web-run-a runs as root\n" {
		t.Errorf("the output is %q", got)
	}
}
