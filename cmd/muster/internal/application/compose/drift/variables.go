package drift

import (
	"encoding/json"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
)

// Shadows has, by container, the names of the env entries that would override the variables of the Compose file.
// Server-side apply keeps such an entry if another client has added it.
type Shadows map[string][]string

// FindShadows compares a stored pod spec with the planned one. secretData returns the content of a planned Secret.
func FindShadows(live, planned *corev1.PodSpec, secretData func(name string) map[string][]byte) Shadows {
	shadows := Shadows{}
	wanted := slices.Concat(planned.InitContainers, planned.Containers)
	for _, c := range slices.Concat(live.InitContainers, live.Containers) {
		i := slices.IndexFunc(wanted, func(other corev1.Container) bool { return other.Name == c.Name })
		for _, v := range c.Env {
			if i >= 0 && overrides(v, &wanted[i], secretData) {
				shadows[c.Name] = append(shadows[c.Name], v.Name)
			}
		}
	}
	return shadows
}

func overrides(v corev1.EnvVar, planned *corev1.Container, secretData func(string) map[string][]byte) bool {
	if i := slices.IndexFunc(planned.Env, func(own corev1.EnvVar) bool { return own.Name == v.Name }); i >= 0 {
		// An apply replaces a source of the same form, but would merge two forms into an invalid entry.
		return formOf(v) != formOf(planned.Env[i])
	}
	return slices.ContainsFunc(planned.EnvFrom, func(source corev1.EnvFromSource) bool {
		if source.SecretRef == nil {
			return false
		}
		_, isDefined := secretData(source.SecretRef.Name)[v.Name]
		return isDefined
	})
}

type form struct{ isReference, isSecret bool }

func formOf(v corev1.EnvVar) form {
	return form{isReference: v.ValueFrom != nil, isSecret: v.ValueFrom != nil && v.ValueFrom.SecretKeyRef != nil}
}

// Names returns the sorted names of the variables of all containers.
func (s Shadows) Names() []string {
	names := slices.Concat(slices.Collect(maps.Values(s))...)
	slices.Sort(names)
	return slices.Compact(names)
}

// Remove deletes the entries from a pod spec.
func (s Shadows) Remove(spec *corev1.PodSpec) {
	for _, containers := range [][]corev1.Container{spec.InitContainers, spec.Containers} {
		for i := range containers {
			c := &containers[i]
			c.Env = slices.DeleteFunc(c.Env, func(v corev1.EnvVar) bool { return slices.Contains(s[c.Name], v.Name) })
		}
	}
}

// Patch returns the strategic merge patch that deletes the entries from a stored pod spec, which is at a path in its object.
func (s Shadows) Patch(live *corev1.PodSpec, path ...string) []byte {
	patch := map[string]any{}
	for field, containers := range map[string][]corev1.Container{"initContainers": live.InitContainers, "containers": live.Containers} {
		if items := s.deletionsIn(containers); len(items) > 0 {
			patch[field] = items
		}
	}
	for _, field := range slices.Backward(path) {
		patch = map[string]any{field: patch}
	}
	text, _ := json.Marshal(patch) // Maps of strings always have a JSON form.
	return text
}

func (s Shadows) deletionsIn(containers []corev1.Container) (items []any) {
	for _, c := range containers {
		var entries []any
		for _, name := range s[c.Name] {
			entries = append(entries, map[string]string{"name": name, "$patch": "delete"})
		}
		if len(entries) > 0 {
			items = append(items, map[string]any{"name": c.Name, "env": entries})
		}
	}
	return items
}
