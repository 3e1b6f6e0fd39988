//go:build unix

package backup

import (
	"maps"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/settings"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/cluster"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// receiverType is the type of the Secrets that describe the receivers of alerts.
const receiverType = "muster.io/alert-receiver"

// detach returns the operations that turn a state into a test copy. A copy's backups would be the newest in the
// original's destination, and its heartbeats would hide the original's failure.
func detach(view state.View) (operations []*storev1.Operation) {
	for entry := range view.List("secrets", settings.Namespace) {
		var secret corev1.Secret
		switch {
		case secret.Unmarshal(entry.Value()) != nil:
		case secret.Type == receiverType:
			operations = append(operations, &storev1.Operation{Key: keyOf(entry), Action: storev1.Action_ACTION_DELETE})
		case holdsSettings(entry):
			maps.DeleteFunc(secret.Data, isDestination)
			operations = append(operations, rewrite(entry, &secret))
		}
	}
	for entry := range view.List("configmaps", settings.Namespace) {
		var configMap corev1.ConfigMap
		if holdsSettings(entry) && configMap.Unmarshal(entry.Value()) == nil {
			maps.DeleteFunc(configMap.Data, isDestination)
			operations = append(operations, rewrite(entry, &configMap))
		}
	}
	for entry := range view.List(cluster.BackupDestinationsTable, "") {
		operations = append(operations, &storev1.Operation{Key: keyOf(entry), Action: storev1.Action_ACTION_DELETE})
	}
	return operations
}

func holdsSettings(entry *state.Entry) bool {
	return entry.Key.Name == settings.Name || entry.Key.Name == settings.FilesName
}

func isDestination[V any](name string, _ V) bool {
	key, _ := settings.Lookup(name)
	return key.Name == settings.BackupTo || key.With == settings.BackupTo
}

func keyOf(entry *state.Entry) *storev1.Key {
	return &storev1.Key{Resource: entry.Key.Resource, Namespace: entry.Key.Namespace, Name: entry.Key.Name}
}

func rewrite(entry *state.Entry, object interface{ Marshal() ([]byte, error) }) *storev1.Operation {
	value, _ := object.Marshal() // It was just decoded.
	return &storev1.Operation{Key: keyOf(entry), Action: storev1.Action_ACTION_PUT, Value: value, Index: entry.Index()}
}
