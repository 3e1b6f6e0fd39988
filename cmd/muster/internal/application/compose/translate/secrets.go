package translate

import (
	"bytes"
	"maps"
	"reflect"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
	"github.com/musterhq/muster/internal/model/dockercompat"
)

// KnownSecrets are the Secrets that a project has in a cluster.
type KnownSecrets struct {
	// Used are the Secrets that a workload or an Ingress names. They take precedence over the Unused.
	Used, Unused []*corev1.Secret
	// Items has the items of the workloads' volumes, by Secret.
	Items map[string][]corev1.KeyToPath
	// Seed changes with each deployment, so that a name is not given to a second content.
	Seed string
}

// addSecret adds a Secret whose name changes with its content, so that a change replaces the pods.
func (t *translator) addSecret(at project.Path, owner *pod, stem string, data map[string][]byte) string {
	size := 0
	for _, value := range data {
		size += len(value)
	}
	t.checkSize(at, size)
	return t.nameAndAdd(t.newSecret(owner, stem, data))
}

func (t *translator) checkSize(at project.Path, size int) {
	if size > corev1.MaxSecretSize {
		t.reject(at, "the content exceeds the 1 MiB of a Secret; put it in the image or in a volume")
	}
}

func (t *translator) newSecret(owner *pod, stem string, data map[string][]byte) *corev1.Secret {
	return &corev1.Secret{ObjectMeta: t.meta(hashedName(stem, stem, owner.name, data), owner), Data: data}
}

// addIndexed adds the Secret of a source, and returns its volume. If `restart` has delivered these files, the Secret keeps
// its index and the volume its items, so that no pod is replaced.
func (t *translator) addIndexed(source *Source, index dockercompat.FileIndex) corev1.SecretVolumeSource {
	secret := source.Secret
	known := t.options.Secrets
	if known == nil {
		return corev1.SecretVolumeSource{SecretName: t.nameAndAdd(secret), Items: index.Items}
	}
	if source.Name != "" {
		secret.Annotations[AnnotationSource] = source.Name
	}
	secret.Name = t.opaqueName(secret, known, index.Items)
	volume := corev1.SecretVolumeSource{SecretName: secret.Name, Items: index.Items}
	if live := known.indexOf(secret.Name); live != nil {
		index.KeepChanged = live.KeepChanged
		secret.Annotations[dockercompat.LiveFiles] = index.Encode()
		if items, isDeployed := known.Items[secret.Name]; isDeployed {
			volume.Items = items
		}
	}
	t.addOnce(secret)
	return volume
}

// indexOf returns the index of a Secret in the cluster, or nil.
func (k *KnownSecrets) indexOf(name string) *dockercompat.FileIndex {
	for _, secret := range slices.Concat(k.Used, k.Unused) {
		if secret.Name == name {
			index, _ := dockercompat.IndexOf(secret) // An invalid index is removed.
			return index
		}
	}
	return nil
}

// nameAndAdd adds a Secret whose name ends with a digest of its content, and returns its final name. In a cluster, that name
// has no digest, because users who may not read Secrets see the name, and could test guessed passwords against it.
func (t *translator) nameAndAdd(secret *corev1.Secret) string {
	if known := t.options.Secrets; known != nil {
		secret.Name = t.opaqueName(secret, known, nil)
	}
	t.addOnce(secret)
	return secret.Name
}

func (t *translator) addOnce(secret *corev1.Secret) {
	secret.Immutable = new(true)
	if !hasName(t.secrets, secret.Name) {
		t.secrets = append(t.secrets, secret)
		t.add(corev1.SchemeGroupVersion.WithKind("Secret"), secret)
	}
}

// opaqueName returns the name of an equal Secret, or else a new name. A new name depends only on the state of the cluster,
// so a review and its deployment agree on the name without a stored key.
func (t *translator) opaqueName(secret *corev1.Secret, known *KnownSecrets, items []corev1.KeyToPath) string {
	for _, candidates := range [][]*corev1.Secret{known.Used, known.Unused, t.secrets} {
		if name := equalSecret(candidates, secret, items); name != "" {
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

// equalSecret returns the name of a candidate with the purpose and the content of a Secret, or "". Secrets that are named
// by their digests can be several such candidates.
func equalSecret(candidates []*corev1.Secret, secret *corev1.Secret, items []corev1.KeyToPath) (name string) {
	for _, c := range candidates {
		hasPurpose := stemOf(c.Name) == stemOf(secret.Name) && c.Labels[LabelService] == secret.Labels[LabelService]
		if !hasPurpose || c.DeletionTimestamp != nil || !maps.EqualFunc(c.Data, secret.Data, bytes.Equal) {
			continue
		}
		if index, _ := dockercompat.IndexOf(c); index != nil && !reflect.DeepEqual(index.Items, items) {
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
