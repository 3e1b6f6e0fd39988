package gitstatus

import (
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
)

const (
	// OutlinedHeld is how many held objects an outline lists for each target.
	OutlinedHeld = 3
	// minTargetSize is less than the bytes of any target that a runner writes, with its state, time and commit.
	minTargetSize = 64
	// fewTargets are kept whatever their size.
	fewTargets = 16
)

// OutlineOf is Of for a server that keeps the result. A namespace's users can write a status whose empty targets and list
// items take 35 times their size. The outline has no more targets than a runner could have written, and no rejected
// digests or host keys.
func OutlineOf(configMap *corev1.ConfigMap) Status {
	s := Of(configMap)
	s.Failure = s.Failure.outline()
	if s.Targets == nil {
		return s
	}
	limit := fewTargets + len(configMap.Data[statusKey])/minTargetSize
	paths := slices.Sorted(maps.Keys(s.Targets))
	targets := map[string]Target{}
	for _, path := range paths[:min(len(paths), limit)] {
		targets[path] = s.Targets[path].outline()
	}
	s.Targets = targets
	return s
}

func (t Target) outline() Target {
	warnings := slices.DeleteFunc(t.Warnings, func(warning string) bool { return warning == "" })
	t.Warnings = slices.Clone(warnings)
	held := slices.DeleteFunc(t.Held, func(h Held) bool { return h.Kind == "" || h.Name == "" })
	t.Held = slices.Clone(held[:min(len(held), OutlinedHeld)])
	t.Rejected = nil
	t.Failure = t.Failure.outline()
	return t
}

func (f *Failure) outline() *Failure {
	if f == nil {
		return nil
	}
	short := *f
	short.HostKeys = nil
	return &short
}
