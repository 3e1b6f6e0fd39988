package references

import (
	"bytes"
	"encoding/base64"
	"io"
	"maps"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/membership/upgrading"
	"github.com/musterhq/muster/services/apiserver/internal/cluster"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// The types of Secrets whose values are compressed manifests, which a rollback deploys.
const (
	revisionsType corev1.SecretType = "muster.io/application-revisions"
	helmType      corev1.SecretType = "helm.sh/release.v1"
)

// maxExpanded limits the bytes that are searched in one Secret.
const maxExpanded = 32 << 20

// Objects searches the objects of a state. The zero value is ready, and is safe for concurrent use.
type Objects struct {
	mu sync.Mutex
	// secrets has the results for the Secrets of the last search, by the revision of their last change.
	secrets map[uint64]Set
}

// In returns what the objects of a view name.
func (o *Objects) In(view state.View) Set {
	o.mu.Lock()
	defer o.mu.Unlock()
	found := Set{}
	secrets := map[uint64]Set{}
	for e := range view.All() {
		switch resource := e.Key.Resource; {
		case resource == "secrets", resource == cluster.KeptSecretsTable:
			named, known := o.secrets[e.ModRevision]
			if !known {
				named = inSecret(e.Value())
			}
			secrets[e.ModRevision] = named
			maps.Copy(found, named)
		case !onlyReports(resource) && !isFinishedUpgrade(e):
			found.Scan(e.Value())
		}
	}
	o.secrets = secrets
	return found
}

// InBackups returns the images that the records of retained backups name, because those backups lack the images.
func InBackups(view state.View) Set {
	found := Set{}
	for e := range view.List(cluster.BackupsTable, "") {
		found.Scan(e.Value())
	}
	return found
}

// onlyReports reports whether a resource starts no pod, whatever it names. A Node lists all images that it has pulled.
func onlyReports(resource string) bool {
	return resource == "nodes" || resource == "events" || strings.HasPrefix(resource, "_")
}

// isFinishedUpgrade reports whether an entry has the order of an upgrade whose binaries no machine will download.
func isFinishedUpgrade(e *state.Entry) bool {
	var board corev1.ConfigMap
	isBoard := e.Key.Plain() == state.Key{Resource: "configmaps", Namespace: upgrading.Namespace, Name: upgrading.Name}
	return isBoard && board.Unmarshal(e.Value()) == nil && board.Data[upgrading.Finished] != ""
}

// inSecret returns nil if a Secret names nothing.
func inSecret(encoded []byte) Set {
	found := Set{}
	found.Scan(encoded)
	var secret corev1.Secret
	if secret.Unmarshal(encoded) == nil && (secret.Type == revisionsType || secret.Type == helmType) {
		found.scanCompressed(&secret)
	}
	if len(found) == 0 {
		return nil
	}
	return found
}

func (s Set) scanCompressed(secret *corev1.Secret) {
	for _, value := range secret.Data {
		var compressed io.Reader = bytes.NewReader(value)
		if secret.Type == helmType {
			compressed = base64.NewDecoder(base64.StdEncoding, compressed)
		}
		plain, err := bounded.Gzip(compressed, maxExpanded/len(secret.Data))
		if err != nil {
			continue
		}
		text, _ := io.ReadAll(plain) // The beginning of a large or damaged value still counts.
		s.Scan(text)
	}
}
