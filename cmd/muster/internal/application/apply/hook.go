package apply

import (
	"fmt"
	"slices"
	"strings"

	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
)

// convention describes the annotations with which a tool marks hooks: objects that run once at some point of an
// installation instead of being part of it.
type convention struct {
	tool string
	// The annotations for a hook's events, order and deletion policy.
	hook, weight, deletion string
	// phases maps installation events to their order. A hook for none of these events is skipped.
	phases map[string]int
}

// conventions are those of Argo CD and Helm, which existing manifests already use. Argo CD's take precedence,
// as its documentation specifies.
var conventions = []convention{
	{
		tool: "Argo CD", hook: "argocd.argoproj.io/hook", weight: waveAnnotation, deletion: "argocd.argoproj.io/hook-delete-policy",
		phases: map[string]int{"PreSync": -1, "Sync": 0, "PostSync": 1},
	},
	{
		tool: "Helm", hook: "helm.sh/hook", weight: "helm.sh/hook-weight", deletion: "helm.sh/hook-delete-policy",
		phases: map[string]int{"crd-install": -2, "pre-install": -1, "pre-upgrade": -1, "post-install": 1, "post-upgrade": 1},
	},
}

// hook holds an object's parsed hook annotations.
type hook struct {
	convention
	events []string
	phase  int
	// installs is false for test and delete hooks.
	installs bool
	// deletions are the hook's deletion policies, as deletion* constants.
	deletions []string
}

// Hook deletion policies, which both tools spell the same apart from case and hyphens.
const (
	deletionBefore    = "beforehookcreation" // before the next run; the default
	deletionSucceeded = "hooksucceeded"
	deletionFailed    = "hookfailed"
)

// hookOf returns an object's hook annotations, and whether it is a hook.
func hookOf(m manifest.Manifest) (hook, bool) {
	values := annotations(m)
	for _, c := range conventions {
		events := splitList(values[c.hook])
		if len(events) == 0 {
			continue
		}
		h := hook{convention: c, events: events, deletions: []string{deletionBefore}}
		for _, event := range events {
			if phase, ok := c.phases[event]; ok && (!h.installs || phase < h.phase) {
				h.installs, h.phase = true, phase
			}
		}
		if policies := splitList(strings.ToLower(strings.ReplaceAll(values[c.deletion], "-", ""))); len(policies) > 0 {
			h.deletions = policies
		}
		if m.Prefix != "" { // Only an earlier attempt of the same revision has the generated name.
			h.deletions = append(h.deletions, deletionBefore)
		}
		return h, true
	}
	return hook{}, false
}

func isHook(m manifest.Manifest) bool {
	_, found := hookOf(m)
	return found
}

// splitList splits a comma-separated list.
func splitList(text string) []string {
	var out []string
	for part := range strings.SplitSeq(text, ",") {
		part = strings.TrimSpace(part)
		if part != "" {
			out = append(out, part)
		}
	}
	return out
}

// withoutUnusedHooks drops test and delete hooks, and returns a warning for each. helm template prints them,
// but they would fail or delete objects.
func withoutUnusedHooks(manifests []manifest.Manifest) (kept []manifest.Manifest, skipped []string) {
	for _, m := range manifests {
		if h, ok := hookOf(m); ok && !h.installs {
			skipped = append(skipped, fmt.Sprintf("%s is skipped: %s runs this hook on %s, not on install", m, h.tool, strings.Join(h.events, ", ")))
			continue
		}
		kept = append(kept, m)
	}
	return kept, skipped
}

// nameHooks generates names for hooks that use generateName, as many Argo CD hooks do. Other objects need a
// fixed name, so that they can be applied again.
func nameHooks(manifests []manifest.Manifest) ([]manifest.Manifest, error) {
	out := slices.Clone(manifests)
	for i := range out {
		m := &out[i]
		if m.Name != "" {
			continue
		}
		if !isHook(*m) {
			return nil, fmt.Errorf("%s: %s %s* has no name, and apply does not support generateName: use kubectl create", m.From, m.Kind, m.Prefix)
		}
		if err := m.MakeName(); err != nil {
			return nil, err
		}
	}
	return out, nil
}
