package gitstatus

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/text/clip"
)

const (
	statusKey = "status"
	// maxSize is below the 1 MiB that a ConfigMap holds.
	maxSize = 1000 << 10
	// detailBudget is the space for the texts of all targets, and again for their held objects.
	detailBudget = 192 << 10
	// heldOverhead is the size of a held object's UID and JSON keys.
	heldOverhead = 110
)

// Of reads a ConfigMap. The status is empty if the ConfigMap is nil, empty or malformed.
func Of(configMap *corev1.ConfigMap) Status {
	var s Status
	if configMap == nil {
		return s
	}
	if err := bounded.UnmarshalJSON([]byte(configMap.Data[statusKey]), &s); err != nil {
		return Status{}
	}
	return s
}

// Data returns the data of the ConfigMap. It shortens texts and lists of held objects until the status fits.
func (s Status) Data() (map[string]string, error) {
	for _, budget := range []int{detailBudget, detailBudget / 4, 0} {
		raw, err := json.Marshal(s.shortened(budget))
		if err != nil {
			return nil, err
		}
		if len(raw) <= maxSize {
			return map[string]string{statusKey: string(raw)}, nil
		}
	}
	return nil, fmt.Errorf("the status of %d targets does not fit in a ConfigMap: split the source", len(s.Targets))
}

// shortened gives each target with texts an equal share of the budget. Held objects are listed in the order of their
// targets, so that each confirmation reveals the next ones.
func (s Status) shortened(budget int) Status {
	withText := 0
	for _, t := range s.Targets {
		if t.Failure != nil || t.Progress != "" || len(t.Warnings) > 0 {
			withText++
		}
	}
	share := budget / max(withText, 1)
	s.Targets = maps.Clone(s.Targets)
	for _, path := range slices.Sorted(maps.Keys(s.Targets)) {
		t := s.Targets[path].withTextLimit(share)
		for i, held := range t.Held {
			budget -= heldOverhead + len(held.Group) + len(held.Kind) + len(held.Namespace) + len(held.Name) + len(held.Reason)
			if budget < 0 {
				t.Held = t.Held[:i]
				break
			}
		}
		s.Targets[path] = t
	}
	return s
}

func (t Target) withTextLimit(left int) Target {
	take := func(text string) string {
		if left < len("…") {
			return ""
		}
		text = clip.Ellipsis(text, left)
		left -= len(text)
		return text
	}
	if t.Failure != nil {
		failure := *t.Failure
		failure.Message = take(failure.Message)
		for _, part := range []*string{&failure.Parts.Explanation, &failure.Parts.Next, &failure.Parts.Log} {
			*part = take(*part)
		}
		t.Failure = &failure
	}
	t.Progress = take(t.Progress)
	var warnings []string
	for _, warning := range t.Warnings {
		warning = take(warning)
		if warning != "" {
			warnings = append(warnings, warning)
		}
	}
	t.Warnings = warnings
	return t
}
