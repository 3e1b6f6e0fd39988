package cluster

import (
	"encoding/json"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/security/pki"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// restoredTable lists the IDs of the clusters that this one was restored from. Older versions leave it
// unchanged.
const restoredTable = "_restored"

// ancestor is an entry of restoredTable.
type ancestor struct {
	// CA holds the cluster's CA certificates in PEM. Its nodes prove their names with certificates
	// that these signed.
	CA string `json:"ca,omitempty"`
}

// RestoredFrom returns the operation that records the cluster that a backup came from.
func RestoredFrom(view state.View, clusterID string) *storev1.Operation {
	var published corev1.ConfigMap
	if entry, ok := view.Get(state.Key{Resource: "configmaps", Namespace: metav1.NamespaceSystem, Name: "kube-root-ca.crt"}); ok {
		_ = published.Unmarshal(entry.Value()) // Without it, nodes prove their names by their recorded keys.
	}
	value, err := json.Marshal(ancestor{CA: published.Data["ca.crt"]})
	if err != nil {
		panic("cluster: an ancestor cannot be encoded: " + err.Error())
	}
	return &storev1.Operation{Key: &storev1.Key{Resource: restoredTable, Name: clusterID}, Action: storev1.Action_ACTION_PUT, Value: value}
}

// formerCAs returns the CAs of the clusters that this one was restored from after a revision.
func formerCAs(view state.View, after uint64) (all pki.Bundle) {
	for entry := range view.List(restoredTable, "") {
		var a ancestor
		if entry.ModRevision > after && json.Unmarshal(entry.Value(), &a) == nil {
			bundle, _ := pki.ParseBundle([]byte(a.CA)) // Older versions recorded none.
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
