package custommetric

import (
	"fmt"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
)

// RecordAnnotation lists the metrics of a pod to record, separated by commas.
const RecordAnnotation = "muster.io/record-metrics"

const (
	maxRecorded   = 20
	maxNameLength = 200
)

// ValidName reports whether a pod can expose a metric of that name.
func ValidName(name string) bool {
	return len(name) <= maxNameLength && model.LegacyValidation.IsValidMetricName(name)
}

// Recorded returns the metrics that a value of RecordAnnotation selects. problem says what it ignores, if anything.
func Recorded(value string) (names []string, problem string) {
	names = strings.FieldsFunc(value, func(r rune) bool { return r == ',' || r <= ' ' })
	invalid := func(name string) bool { return !ValidName(name) }
	if i := slices.IndexFunc(names, invalid); i >= 0 {
		problem = fmt.Sprintf("%.60q is not recorded: list exact metric names, separated by commas", names[i])
	}
	names = slices.DeleteFunc(names, invalid)
	if len(names) > maxRecorded {
		return names[:maxRecorded], fmt.Sprintf("only the first %d metrics are recorded", maxRecorded)
	}
	return names, problem
}
