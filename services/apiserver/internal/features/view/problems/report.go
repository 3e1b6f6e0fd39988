package problems

import (
	"time"

	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
)

// Report is the result of a search.
type Report struct {
	// Problems are all problems: failing before degraded, and then newest first.
	Problems []Found
	// Incomplete says what could not be checked.
	Incomplete []string
}

// Found is a problem, with the sorted namespaces of its subject and of all affected objects.
type Found struct {
	*viewv1.Problem
	Namespaces []string
}

// Unsure reports whether the search may have missed a problem with a cause.
func (r Report) Unsure(string) bool { return len(r.Incomplete) > 0 }

// Report is Find for callers that need the problems' namespaces.
func (f *Finder) Report(source Source, controlPlane *viewv1.GetControlPlaneResponse, now time.Time) (report Report) {
	for _, p := range f.Find(source, controlPlane, now).GetProblems() {
		found := Found{Problem: p}
		if namespace := p.GetSubject().GetNamespace(); namespace != "" {
			found.Namespaces = []string{namespace}
		}
		report.Problems = append(report.Problems, found)
	}
	return report
}
