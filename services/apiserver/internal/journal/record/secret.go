package record

import (
	"bytes"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"
)

// redact removes the values from the record of a Secret, and notes which of them changed.
func redact(r *historyv1.Record) {
	var before, after map[string][]byte
	r.Before, before = withoutValues(r.Before)
	r.After, after = withoutValues(r.After)
	if r.Action != historyv1.Action_ACTION_UPDATE {
		return
	}
	for key, value := range after {
		if old, ok := before[key]; !ok || !bytes.Equal(old, value) {
			r.ChangedKeys = append(r.ChangedKeys, key)
		}
		delete(before, key)
	}
	r.ChangedKeys = slices.AppendSeq(r.ChangedKeys, maps.Keys(before))
	slices.Sort(r.ChangedKeys)
}

// withoutValues returns an encoded Secret with empty values, or nil, and separately its data.
func withoutValues(encoded []byte) ([]byte, map[string][]byte) {
	var secret corev1.Secret
	if encoded == nil || secret.Unmarshal(encoded) != nil {
		return nil, nil
	}
	// Fields that are not named here are never recorded.
	out := corev1.Secret{ObjectMeta: secret.ObjectMeta, Type: secret.Type, Immutable: secret.Immutable, Data: map[string][]byte{}}
	for key := range secret.Data {
		out.Data[key] = []byte{}
	}
	// kubectl, kapp and other tools copy the whole manifest into an annotation.
	maps.DeleteFunc(out.Annotations, func(key, value string) bool {
		return strings.Contains(key, "last-applied") || strings.Contains(value, `"data"`) || strings.Contains(value, `"stringData"`) ||
			key == "objectset.rio.cattle.io/applied" // compressed
	})
	encoded, _ = out.Marshal() // nil after an error
	return encoded, secret.Data
}
