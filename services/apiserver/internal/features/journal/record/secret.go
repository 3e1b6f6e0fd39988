package record

import (
	"bytes"
	"encoding/base64"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"
)

const (
	// maxAnnotation is the length of the longest recorded annotation of a Secret, in bytes. A longer one may be
	// an encoded or compressed manifest.
	maxAnnotation = 256
	// maxComparisons limits the search for a Secret's values in its annotations. Beyond it, none is recorded.
	maxComparisons = 1 << 14
)

// redact removes the values from the record of a Secret, and notes which of them changed.
func redact(r *historyv1.Record) {
	before, after := decodeSecret(r.Before), decodeSecret(r.After)
	// Both versions lose the same annotations, or an undo would take them for added or removed.
	for _, key := range revealing(before, after) {
		delete(before.Annotations, key)
		delete(after.Annotations, key)
	}
	r.Before, r.After = withoutValues(before), withoutValues(after)
	if r.Action != historyv1.Action_ACTION_UPDATE {
		return
	}
	for key, value := range after.Data {
		if old, ok := before.Data[key]; !ok || !bytes.Equal(old, value) {
			r.ChangedKeys = append(r.ChangedKeys, key)
		}
		delete(before.Data, key)
	}
	r.ChangedKeys = slices.AppendSeq(r.ChangedKeys, maps.Keys(before.Data))
	slices.Sort(r.ChangedKeys)
}

// decodeSecret returns a Secret without a name if there is none, or it is malformed.
func decodeSecret(encoded []byte) *corev1.Secret {
	if secret := (&corev1.Secret{}); secret.Unmarshal(encoded) == nil {
		return secret
	}
	return &corev1.Secret{}
}

// revealing returns the annotations that may contain a value of either version of a Secret. kubectl, kapp and
// other tools copy the whole manifest into an annotation.
func revealing(before, after *corev1.Secret) (keys []string) {
	annotations, values := len(before.Annotations)+len(after.Annotations), len(before.Data)+len(after.Data)
	if annotations == 0 {
		return nil
	}
	versions, signs := []*corev1.Secret{before, after}, []string{`"data"`, `"stringData"`, "data:", "stringData:"}
	for _, secret := range versions {
		for _, value := range secret.Data {
			value = bytes.TrimSpace(value[:min(len(value), maxAnnotation)])
			if len(value) > 0 {
				// The last characters in base64 depend on what follows.
				encoded := base64.RawStdEncoding.EncodeToString(value)
				signs = append(signs, string(value), encoded[:len(value)*4/3])
			}
		}
	}
	for _, secret := range versions {
		for key, text := range secret.Annotations {
			if len(text) > maxAnnotation || annotations*values > maxComparisons || strings.Contains(key, "applied") ||
				slices.ContainsFunc(signs, func(sign string) bool { return strings.Contains(text, sign) }) {
				keys = append(keys, key)
			}
		}
	}
	return keys
}

// withoutValues encodes a Secret with empty values. Fields that are not named here are never recorded.
func withoutValues(secret *corev1.Secret) []byte {
	if secret.Name == "" {
		return nil
	}
	out := corev1.Secret{ObjectMeta: secret.ObjectMeta, Type: secret.Type, Immutable: secret.Immutable, Data: map[string][]byte{}}
	for key := range secret.Data {
		out.Data[key] = []byte{}
	}
	encoded, _ := out.Marshal() // nil after an error
	return encoded
}
