package translate

import (
	"bytes"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
)

// KnownSecrets are the Secrets that a project has in a cluster.
type KnownSecrets struct {
	// Used are the Secrets that a workload or an Ingress names. They take precedence over the Unused.
	Used, Unused []*corev1.Secret
	// Seed changes with each deployment, so that a name is not given to a second content.
	Seed string
}

// addSecret adds a Secret whose name changes with its content, so that a change replaces the pods.
func (t *translator) addSecret(at project.Path, owner *pod, stem string, data map[string][]byte) string {
	size := 0
	for _, value := range data {
		size += len(value)
	}
	if size > corev1.MaxSecretSize {
		t.reject(at, "the content exceeds the 1 MiB of a Secret; put it in the image or in a volume")
	}
	return t.nameAndAdd(&corev1.Secret{ObjectMeta: t.meta(hashedName(stem, stem, owner.name, data), owner), Data: data})
}

// nameAndAdd adds a Secret whose name ends with a digest of its content, and returns its final name. In a cluster, that name
// has no digest, because users who may not read Secrets see the name, and could test guessed passwords against it.
func (t *translator) nameAndAdd(secret *corev1.Secret) string {
	secret.Immutable = new(true)
	if known := t.options.Secrets; known != nil {
		secret.Name = t.opaqueName(secret, known)
	}
	if !hasName(t.secrets, secret.Name) {
		t.secrets = append(t.secrets, secret)
		t.add(corev1.SchemeGroupVersion.WithKind("Secret"), secret)
	}
	return secret.Name
}

// opaqueName returns the name of an equal Secret, or else a new name. A new name depends only on the state of the cluster,
// so a review and its deployment agree on the name without a stored key.
func (t *translator) opaqueName(secret *corev1.Secret, known *KnownSecrets) string {
	for _, candidates := range [][]*corev1.Secret{known.Used, known.Unused, t.secrets} {
		if name := equalSecret(candidates, secret); name != "" {
			return name
		}
	}
	service := secret.Labels[LabelService]
	existing := slices.Concat(known.Used, known.Unused)
	stem := stemOf(secret.Name)
	for attempt := 0; ; attempt++ {
		name := hashedName(stem, t.project.Name, service, stem, known.Seed, attempt)
		if !hasName(existing, name) && !hasName(t.secrets, name) {
			return name
		}
	}
}

// equalSecret returns the name of a candidate with the purpose and the content of a Secret, or "". v0.5.0 has named its
// Secrets by their digests, and can have several such candidates.
func equalSecret(candidates []*corev1.Secret, secret *corev1.Secret) (name string) {
	for _, c := range candidates {
		hasPurpose := stemOf(c.Name) == stemOf(secret.Name) && c.Labels[LabelService] == secret.Labels[LabelService]
		if !hasPurpose || c.DeletionTimestamp != nil || !maps.EqualFunc(c.Data, secret.Data, bytes.Equal) {
			continue
		}
		if name == "" || c.Name == secret.Name {
			name = c.Name
		}
	}
	return name
}

// stemOf returns a result of hashedName without its hash.
func stemOf(name string) string { return name[:max(0, len(name)-hashLength)] }

func hasName(secrets []*corev1.Secret, name string) bool {
	return slices.ContainsFunc(secrets, func(s *corev1.Secret) bool { return s.Name == name })
}
