package cluster

import (
	"encoding/json"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/security/pki"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// restoredTable lists the IDs of the clusters that this one was restored from.
const restoredTable = "_restored"

// RestoresTable holds the requests to restore volumes, in JSON.
const RestoresTable = "_restores"

// ancestor is an entry of restoredTable.
type ancestor struct {
	// CA holds the cluster's CA certificates in PEM. Its nodes prove their names with certificates
	// that these signed.
	CA string `json:"ca,omitempty"`
}

// RestoredFrom returns the operation that records the cluster that a backup came from.
func RestoredFrom(view state.View, clusterID string) *storev1.Operation {
	value, err := json.Marshal(ancestor{CA: PublishedCA(view)}) // Without a CA, nodes prove their names by their recorded keys.
	if err != nil {
		panic("cluster: an ancestor cannot be encoded: " + err.Error())
	}
	return &storev1.Operation{Key: &storev1.Key{Resource: restoredTable, Name: clusterID}, Action: storev1.Action_ACTION_PUT, Value: value}
}

// PublishedCA returns the CA certificates of a state's cluster in PEM, or "".
func PublishedCA(view state.View) string {
	var published corev1.ConfigMap
	if entry, ok := view.Get(state.Key{Resource: "configmaps", Namespace: metav1.NamespaceSystem, Name: "kube-root-ca.crt"}); ok {
		_ = published.Unmarshal(entry.Value()) // A damaged object has no data.
	}
	return published.Data["ca.crt"]
}

// AnnouncedServers returns the readable records of the servers in a backup, by name.
func AnnouncedServers(view state.View) map[string]Addresses {
	all := map[string]Addresses{}
	for entry := range view.List(serversTable, "") {
		var a Addresses
		if json.Unmarshal(entry.Value(), &a) == nil {
			all[entry.Key.Name] = a
		}
	}
	return all
}

// formerCAs returns the CAs of the clusters that this one was restored from after a revision.
func formerCAs(view state.View, after uint64) (all pki.Bundle) {
	for entry := range view.List(restoredTable, "") {
		var a ancestor
		if entry.ModRevision > after && json.Unmarshal(entry.Value(), &a) == nil {
			bundle, _ := pki.ParseBundle([]byte(a.CA)) // A record may have none.
			all = all.With(bundle)
		}
	}
	return all
}

// Ancestors returns the IDs of the clusters that a state was restored from.
func Ancestors(view state.View) (ids []string) {
	for entry := range view.List(restoredTable, "") {
		ids = append(ids, entry.Key.Name)
	}
	return ids
}
