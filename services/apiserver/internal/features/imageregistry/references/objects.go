package references

import (
	"bytes"
	"encoding/base64"
	"io"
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

// maxExpanded limits the bytes that are searched in one value of a Secret. A rollback reads no larger revision.
const maxExpanded = 32 << 20

// Objects searches the objects of a state. The zero value is ready, and is safe for concurrent use. It caches its results for
// compressed Secrets, so callers that want unrelated digests should not share it.
type Objects struct {
	mu sync.Mutex
	// secrets has the results for the compressed Secrets of the last search, by the revision of their last change.
	secrets  map[uint64]result
	coverage coverage
}

// In returns the wanted digests that the objects of a view name. The caller must not modify wanted afterwards.
func (o *Objects) In(view state.View, wanted Set) Set {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.coverage.covers(wanted) {
		o.secrets = nil
		o.coverage = coverage{}
	}
	o.coverage.wanted = wanted
	plain := newScanner(wanted, nil)
	cached := newScanner(wanted, &o.coverage)
	secrets := map[uint64]result{}
	for e := range view.All() {
		isSecret := e.Key.Resource == "secrets" || e.Key.Resource == cluster.KeptSecretsTable
		if !isSecret && (onlyReports(e.Key.Resource) || isFinishedUpgrade(e)) {
			continue
		}
		named, isKnown := o.secrets[e.ModRevision]
		if isKnown {
			secrets[e.ModRevision] = named
			continue
		}
		value := e.Value()
		if isSecret && mayBeCompressed(value) {
			cached.scanSecret(value)
			secrets[e.ModRevision] = cached.take()
		} else {
			plain.scan(value)
		}
	}
	o.secrets = secrets
	found := plain.found
	for _, named := range secrets {
		found.addResult(named)
	}
	return found
}

// InBackups returns the wanted images that the records of retained backups name, because those backups lack the images.
func InBackups(view state.View, wanted Set) Set {
	search := newScanner(wanted, nil)
	for e := range view.List(cluster.BackupsTable, "") {
		search.scan(e.Value())
	}
	return search.found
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

// mayBeCompressed avoids decoding most Secrets.
func mayBeCompressed(encoded []byte) bool {
	return bytes.Contains(encoded, []byte(revisionsType)) || bytes.Contains(encoded, []byte(helmType))
}

// scanSecret searches an encoded Secret, and its compressed values.
func (s *scanner) scanSecret(encoded []byte) {
	s.scan(encoded)
	var secret corev1.Secret
	if err := secret.Unmarshal(encoded); err != nil {
		return
	}
	if secret.Type != revisionsType && secret.Type != helmType {
		return
	}
	for _, value := range secret.Data {
		var compressed io.Reader = bytes.NewReader(value)
		if secret.Type == helmType {
			compressed = base64.NewDecoder(base64.StdEncoding, compressed)
		}
		plain, err := bounded.Gzip(compressed, maxExpanded)
		if err == nil {
			s.scanStream(plain)
		}
	}
}
