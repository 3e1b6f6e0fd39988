package metakey

import (
	"fmt"
	"slices"
	"strings"
)

// InDomain reports whether a key is in Muster's domain, on which no other controller acts.
func InDomain(name string) bool {
	domain, _, _ := strings.Cut(strings.ToLower(name), "/")
	return domain == "muster.io" || strings.HasSuffix(domain, ".muster.io")
}

// Mentioned reports whether a key contains "muster" in any case, or has a typo of it as its domain. It is fast, and
// Check ignores all other keys.
func Mentioned(name string) bool {
	const word = "muster"
	for i := 0; i+len(word) <= len(name); i++ {
		if name[i]|0x20 == word[0] && strings.EqualFold(name[i:i+len(word)], word) {
			return true
		}
	}
	domain, _, found := strings.Cut(name, ".io/")
	return found && isTypo(domain, word)
}

// Place is the metadata of an object, or of a template.
type Place struct {
	// Kind is the object's kind, or the kind that the template creates, as Kind.group.
	Kind string
	// Path is the field path of the metadata.
	Path                string
	Annotations, Labels map[string]string
}

// Check returns a warning for an annotation or label at a place if it has no effect there, or else "". others are the
// other places of the same object.
func Check(name string, form Form, at Place, others []Place) string {
	here := fmt.Sprintf("%s.%ss[%s]", at.Path, form, name)
	key, known := find(name, form)
	switch {
	case known && !InDomain(name): // Only Muster's commands set these keys.
		return ""
	case known && key.appliesTo(at.Kind) && key.Form == form:
		if value, ok := at.Annotations[key.Requires]; key.Requires != "" && (!ok || value == "false") {
			return here + " has no effect without the annotation " + key.Requires
		}
		return ""
	case known:
		return here + " has no effect here: " + key.advice(form, at, others)
	}
	key, near := closest(name, at.Kind)
	switch {
	case near && key.appliesTo(at.Kind) && key.Form == form:
		return here + " is unknown: did you mean " + key.Name + "?"
	case near:
		return here + " is unknown: did you mean " + key.Name + "? If so, " + key.advice(form, at, others)
	case InDomain(name):
		return here + " is unknown, and has no effect: see docs/reference/annotations.md"
	}
	return ""
}

// CheckValue returns a warning if a field of a kind names a provisioner or a controller in Muster's domain that does
// not exist, or else "".
func CheckValue(kind, path, value string) string {
	var known []string
	for _, key := range Keys() {
		if key.Form == Value && slices.Contains(key.On, kind) {
			known = append(known, key.Name)
		}
	}
	if !InDomain(value) || slices.Contains(known, value) {
		return ""
	}
	return fmt.Sprintf("%s: %.70q is unknown: did you mean %s?", path, value, strings.Join(known, " or "))
}

// find returns the annotation or label with a name, preferably of the given form.
func find(name string, form Form) (found Key, ok bool) {
	for _, key := range Keys() {
		if key.Name == name && (key.Form == form || (!ok && key.isMetadata())) {
			found, ok = key, true
		}
	}
	return found, ok
}

func (k Key) isMetadata() bool { return k.Form == Annotation || k.Form == Label }

// appliesTo also accepts the copies that controllers and `kubectl rollout undo` make between a workload and its revisions.
func (k Key) appliesTo(kind string) bool {
	copied := (slices.Contains(revisions, kind) && slices.Contains(workloads, k.home())) ||
		(slices.Contains(workloads, kind) && slices.Contains(revisions, k.home()))
	return k.On == nil || copied || slices.Contains(k.On, kind)
}

func (k Key) home() string {
	if k.On == nil {
		return ""
	}
	return k.On[0]
}

// advice says where a key belongs.
func (k Key) advice(form Form, at Place, others []Place) string {
	if k.Internal {
		return fmt.Sprintf("remove it, because Muster writes this %s on %s", k.Form, k.objects())
	}
	for _, place := range append([]Place{at}, others...) {
		if slices.Contains(k.On, place.Kind) {
			return fmt.Sprintf("move it to %s.%ss", place.Path, k.Form)
		}
	}
	advice := "set it on " + k.objects()
	if k.Form != form {
		advice = fmt.Sprintf("set it in the %ss of %s", k.Form, k.objects())
	}
	if k.Parameter != "" {
		advice += ", or use a StorageClass with the parameter " + k.Parameter
	}
	return advice
}

// Kinds returns the names of the kinds in On, without their groups.
func (k Key) Kinds() (names []string) {
	for _, kind := range k.On {
		name, _, _ := strings.Cut(kind, ".")
		names = append(names, name)
	}
	return names
}

func (k Key) objects() string {
	names := k.Kinds()
	switch last := len(names) - 1; last {
	case -1:
		return "its own objects"
	case 0:
		return "the " + names[0]
	default:
		return "the " + strings.Join(names[:last], ", ") + " or " + names[last]
	}
}
