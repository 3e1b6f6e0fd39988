// Package secrets remembers the Secret values that a pod was given, and removes them from the texts that the agent writes
// about the pod.
package secrets

import (
	"cmp"
	"slices"
	"sync"
	"unicode/utf8"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/text/redact"
)

const (
	// maxValue is how many bytes of a value are remembered.
	maxValue = 16 << 10
	// maxValues bounds all values of a pod, in bytes. The longest are forgotten first, because passwords are short.
	maxValues = 128 << 10
	// maxEntries bounds their number.
	maxEntries = 1024
	// maxTexts bounds the lines and encodings that are derived from the values.
	maxTexts = 16 << 10
)

// entry is a key of a Secret with one of its values.
type entry struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

// Set has the values of one pod, including those that have changed since a container read them. It is safe for
// concurrent use. A nil Set has no values.
type Set struct {
	mu sync.Mutex
	// entries are sorted, the shortest first.
	entries []entry
	// public has the names in the pod's spec.
	public []string
	// filter is nil after a change.
	filter *redact.Filter
}

// Add remembers the values of a Secret.
func (s *Set) Add(secret *corev1.Secret) { s.add(entriesOf(secret)) }

func entriesOf(secret *corev1.Secret) (entries []entry) {
	for key, value := range secret.Data {
		isText := utf8.Valid(value)
		if len(value) >= redact.MinLength && (isText || len(value) <= maxValue/16) {
			entries = append(entries, entry{key, string(value[:min(len(value), maxValue)])})
		}
	}
	return entries
}

func (s *Set) add(entries []entry) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	merged := merge(s.entries, entries)
	if !slices.Equal(merged, s.entries) {
		s.entries, s.filter = merged, nil
	}
}

// merge returns the shortest entries that are within the limits.
func merge(known, added []entry) []entry {
	all := slices.Concat(known, added)
	slices.SortFunc(all, func(a, b entry) int {
		return cmp.Or(cmp.Compare(len(a.Value), len(b.Value)), cmp.Compare(a.Value, b.Value), cmp.Compare(a.Key, b.Key))
	})
	all = slices.Compact(all)
	size := 0
	for i, e := range all {
		size += len(e.Value)
		if size > maxValues || i == maxEntries {
			return slices.Clone(all[:i])
		}
	}
	return all
}

// Observe exempts the names in a pod's spec, which messages need and the pod's readers know.
func (s *Set) Observe(pod *corev1.Pod) {
	public := append(namesOf(pod), pod.Name, pod.Namespace, pod.Spec.NodeName)
	for _, c := range containersOf(pod) {
		public = append(public, c.Name, c.Image)
	}
	for _, v := range pod.Spec.Volumes {
		public = append(public, v.Name)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Equal(public, s.public) {
		s.public, s.filter = public, nil
	}
}

// Redact masks the values in a text, and service account tokens and the passwords of URLs. Call it before you truncate
// the text.
func (s *Set) Redact(text string) string {
	if s != nil && text != "" {
		text = s.current().Text(text)
	}
	return redact.Credentials(text)
}

func (s *Set) current() *redact.Filter {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.filter == nil {
		var texts []string
		for _, e := range s.entries {
			texts = append(texts, redact.OfSecret(e.Key, e.Value, s.public)...)
			if len(texts) > maxTexts {
				break
			}
		}
		s.filter = new(redact.NewFilter(texts))
	}
	return s.filter
}
