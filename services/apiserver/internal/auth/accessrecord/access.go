// Package accessrecord lists the access that a cluster grants at one revision, and takes from an older state what such a
// list lacks. Servers keep their list at the backup destination, so that a restore undoes no revocation. The package
// does no I/O.
package accessrecord

import (
	"bytes"
	"encoding/json"
	"time"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/auth/enrollment"
	"github.com/musterhq/muster/services/apiserver/internal/auth/grants"
	"github.com/musterhq/muster/services/apiserver/internal/cluster"
	"github.com/musterhq/muster/services/apiserver/internal/cluster/rotation"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	roleBindings        = "rolebindings.rbac.authorization.k8s.io"
	clusterRoleBindings = "clusterrolebindings.rbac.authorization.k8s.io"
	roles               = "roles.rbac.authorization.k8s.io"
	clusterRoles        = "clusterroles.rbac.authorization.k8s.io"
	accounts            = "serviceaccounts"
	secrets             = "secrets"
	namespaces          = "namespaces"
	services            = "services"
)

// Resources returns the resources and tables that Access is derived from.
func Resources() []string {
	all := []string{roleBindings, clusterRoleBindings, roles, clusterRoles, accounts, secrets, namespaces, services}
	all = append(all, auth.TokenTable, cluster.TokensTable, enrollment.NodesTable)
	return append(all, rotation.Tables()...)
}

// Access is what is valid in a state. It has no secret. Unless stated otherwise, the maps are indexed by id.
type Access struct {
	// Tokens are the user tokens, passwords, sessions, invitations and join tokens.
	Tokens map[string]bool `json:"tokens"`
	// Bindings omits those whose role does not exist.
	Bindings map[string]binding `json:"bindings"`
	// Roles omits the aggregated ClusterRoles, whose rules a controller writes.
	Roles map[string][]rbacv1.PolicyRule `json:"roles"`
	// UIDs are those of the ServiceAccounts, their token Secrets, and the Namespaces.
	UIDs map[string]types.UID `json:"uids"`
	// Marks has the values of grants.MarksOf that are set, by the object's id and the key.
	Marks map[string]string `json:"marks"`
	// Nodes is indexed by name.
	Nodes map[string]node `json:"nodes"`
	// Rotated has the end of each key's last rotation, by the key's name in `muster rotate`.
	Rotated map[string]time.Time `json:"rotated"`
}

type binding struct {
	Role     rbacv1.RoleRef   `json:"role"`
	Subjects []rbacv1.Subject `json:"subjects"`
}

type node struct {
	Generation uint64 `json:"generation"`
	Revoked    bool   `json:"revoked,omitempty"`
}

func id(key state.Key) string { return key.Resource + "/" + key.Namespace + "/" + key.Name }

// Equal reports whether two states grant the same access.
func (a Access) Equal(b Access) bool {
	first, _ := json.Marshal(a) // No field can fail.
	second, _ := json.Marshal(b)
	return bytes.Equal(first, second)
}

// Collector lists the access of successive states. It decodes each Secret only once. The zero value is ready to use.
type Collector struct {
	// secrets has the UID of each token Secret, and "" for other Secrets, by revision.
	secrets map[uint64]types.UID
}

// Collect returns the access that a state grants.
func (c *Collector) Collect(view state.View) Access {
	a := Access{
		Tokens: map[string]bool{}, Bindings: map[string]binding{}, Roles: map[string][]rbacv1.PolicyRule{}, UIDs: map[string]types.UID{},
		Marks: map[string]string{}, Nodes: map[string]node{}, Rotated: rotation.Replaced(view),
	}
	for e := range entries(view, auth.TokenTable, cluster.TokensTable) {
		a.Tokens[id(e.Key.Plain())] = true
	}
	for e := range view.List(enrollment.NodesTable, "") {
		r, _ := enrollment.Get(view, enrollment.NodesTable, e.Key.Name) // Only Save writes it.
		a.Nodes[e.Key.Name] = node{Generation: r.Generation, Revoked: r.Revoked}
	}
	for e, b := range objects[rbacv1.RoleBinding](view, roleBindings, clusterRoleBindings) {
		if _, exists := view.Get(roleOf(b)); exists {
			a.Bindings[id(e.Key.Plain())] = binding{Role: b.RoleRef, Subjects: b.Subjects}
		}
	}
	for e, role := range objects[rbacv1.ClusterRole](view, roles, clusterRoles) {
		if role.AggregationRule == nil {
			a.Roles[id(e.Key.Plain())] = role.Rules
		}
	}
	for e, account := range objects[corev1.ServiceAccount](view, accounts) {
		a.UIDs[id(e.Key.Plain())] = account.UID
	}
	for e, namespace := range objects[corev1.Namespace](view, namespaces) {
		a.UIDs[id(e.Key.Plain())] = namespace.UID
		a.addMarks(e, "Namespace", &namespace.ObjectMeta)
	}
	for e, service := range objects[corev1.Service](view, services) {
		a.addMarks(e, "Service", &service.ObjectMeta)
	}
	c.collectSecrets(view, a.UIDs)
	return a
}

func (a Access) addMarks(e *state.Entry, kind string, object *metav1.ObjectMeta) {
	for _, mark := range grants.MarksOf(kind) {
		if value := (*mark.In(object))[mark.Key]; value != "" {
			a.Marks[id(e.Key.Plain())+"/"+mark.Key] = value
		}
	}
}

func (c *Collector) collectSecrets(view state.View, into map[string]types.UID) {
	seen := make(map[uint64]types.UID, len(c.secrets))
	for e := range view.List(secrets, "") {
		uid, cached := c.secrets[e.ModRevision]
		if !cached {
			uid = tokenSecretUID(e)
		}
		seen[e.ModRevision] = uid
		if uid != "" {
			into[id(e.Key.Plain())] = uid
		}
	}
	c.secrets = seen
}

func tokenSecretUID(e *state.Entry) types.UID {
	var secret corev1.Secret
	if secret.Unmarshal(e.Value()) != nil || secret.Type != corev1.SecretTypeServiceAccountToken {
		return ""
	}
	return secret.UID
}

func roleOf(b *rbacv1.RoleBinding) state.Key {
	if b.RoleRef.Kind == "Role" {
		return state.Key{Resource: roles, Namespace: b.Namespace, Name: b.RoleRef.Name}
	}
	return state.Key{Resource: clusterRoles, Name: b.RoleRef.Name}
}
