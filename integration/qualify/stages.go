package qualify

import (
	"fmt"
	"strings"
)

// Stage is one make target of a suite. Stages can run at the same time.
type Stage struct {
	Name       string `json:"name"`
	Seconds    int    `json:"seconds"`
	CPUSeconds int    `json:"cpuSeconds"`
}

// stagesIn reads the last report of scripts/stages in a suite's output. Earlier reports are those of a single stage.
func stagesIn(output string) (stages []Stage) {
	_, report, _ := strings.CutLast(output, "\n== Stages\n")
	for line := range strings.Lines(report) {
		var s Stage
		if _, err := fmt.Sscanf(line, "%d s %d s of CPU %s", &s.Seconds, &s.CPUSeconds, &s.Name); err != nil {
			break
		}
		stages = append(stages, s)
	}
	return stages
}
