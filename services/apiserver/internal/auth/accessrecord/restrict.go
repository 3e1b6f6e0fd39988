package accessrecord

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/uuid"

	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/auth/enrollment"
	"github.com/musterhq/muster/services/apiserver/internal/auth/grants"
	"github.com/musterhq/muster/services/apiserver/internal/cluster"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Revocation takes access away from a state.
type Revocation struct {
	// Operations form one transaction.
	Operations []*storev1.Operation
	// Notes tell an administrator what was taken away, and how to grant it again.
	Notes []string
}

// EndTokens revokes all user tokens, passwords, sessions, invitations and join tokens. It has no notes.
func EndTokens(view state.View) (r Revocation) {
	for e := range entries(view, auth.TokenTable, cluster.TokensTable) {
		r.Operations = append(r.Operations, deletion(e))
	}
	return r
}

// Restrict takes from an older state what a has lost since. known reports whether the cluster of a has seen an entry as
// the state has it; what it has not seen, it cannot have revoked.
//
// Suppose that a namespace was deleted by mistake. Its ServiceAccounts, Roles and bindings stay in the state, so that its
// workloads run. The tokens that the deletion invalidated do not become valid again, and users get no access back.
func (a Access) Restrict(view state.View, known func(state.Key) bool) Revocation {
	r := &restriction{later: a, view: view, known: known}
	r.tokens()
	r.nodes()
	r.bindings()
	r.roles()
	r.tokenSecrets(r.accounts())
	r.marks()
	return r.Revocation
}

type restriction struct {
	Revocation
	later Access
	view  state.View
	known func(state.Key) bool
}

func (r *restriction) add(operation *storev1.Operation) {
	r.Operations = append(r.Operations, operation)
}

func (r *restriction) note(format string, args ...any) {
	r.Notes = append(r.Notes, fmt.Sprintf(format, args...))
}

func (r *restriction) tokens() {
	ended := 0
	for e := range entries(r.view, auth.TokenTable, cluster.TokensTable) {
		if key := e.Key.Plain(); r.known(key) && !r.later.Tokens[id(key)] {
			r.add(deletion(e))
			ended++
		}
	}
	if ended > 0 {
		r.note("tokens, passwords, sessions and invitations that were revoked, were replaced or have expired stay invalid: %d. "+
			"To issue a token, run `muster token user NAME`", ended)
	}
}

func (r *restriction) nodes() {
	for _, name := range slices.Sorted(maps.Keys(r.later.Nodes)) {
		later := r.later.Nodes[name]
		saved, _ := enrollment.Get(r.view, enrollment.NodesTable, name) // A damaged record is replaced.
		exists := enrollment.NodeExists(r.view, name)
		isNew := saved.Revision == 0 && !exists
		if later.Generation <= saved.Generation || (isNew && !later.Revoked) {
			continue
		}
		r.add(saved.Raise(later.Generation, later.Revoked))
		if later.Revoked && exists {
			r.note("node %s stays revoked. To release its pods and volumes, run `kubectl delete node %[1]s`", name)
		}
	}
}

func (r *restriction) bindings() {
	for e, b := range objects[rbacv1.RoleBinding](r.view, roleBindings, clusterRoleBindings) {
		key := e.Key.Plain()
		later, exists := r.later.Bindings[id(key)]
		_, hasRole := r.view.Get(roleOf(b))
		wasEffective := hasRole && r.known(roleOf(b))
		if !r.known(key) || (!exists && !wasEffective) {
			continue
		}
		exists = exists && later.Role == b.RoleRef
		var kept, removed []rbacv1.Subject
		for _, s := range b.Subjects {
			isBound := exists && slices.Contains(later.Subjects, s)
			if isBound || (!exists && r.needsBinding(s, b.Namespace)) {
				kept = append(kept, s)
			} else {
				removed = append(removed, s)
			}
		}
		if len(removed) == 0 {
			continue
		}
		name := b.Name
		b.Subjects = kept
		if len(kept) == 0 {
			r.add(deletion(e))
		} else {
			r.add(update(e, b))
			name += "-restored"
		}
		r.note("the role %s was taken from %s. To grant it again, run `%s`",
			b.RoleRef.Name, grants.Describe(removed), grants.Command(b.Namespace, name, b.RoleRef, removed))
	}
}

// needsBinding reports whether a subject gets a deleted binding back. A workload does, unless its ServiceAccount has outlived
// the binding, which shows that the deletion was aimed at its permissions.
func (r *restriction) needsBinding(s rbacv1.Subject, namespace string) bool {
	name, isAccount := grants.AccountOf(s, namespace)
	if !isAccount {
		return !grants.IsPerson(s)
	}
	return !r.survives(state.Key{Resource: accounts, Namespace: name.Namespace, Name: name.Name})
}

// survives reports whether a ServiceAccount of the state still exists later.
func (r *restriction) survives(key state.Key) bool {
	var account corev1.ServiceAccount
	e, exists := r.view.Get(key)
	return exists && account.Unmarshal(e.Value()) == nil && r.later.UIDs[id(key)] == account.UID
}

func (r *restriction) roles() {
	for e, role := range objects[rbacv1.ClusterRole](r.view, roles, clusterRoles) {
		key := e.Key.Plain()
		later, exists := r.later.Roles[id(key)]
		if !exists || !r.known(key) || role.AggregationRule != nil || !grants.Widens(later, role.Rules) {
			continue
		}
		role.Rules = later
		r.add(update(e, role))
		argument := "clusterrole " + key.Name
		if key.Namespace != "" {
			argument = "role " + key.Name + " -n " + key.Namespace
		}
		r.note("the role %s has lost permissions, and keeps its newer rules. To change them, run `kubectl edit %s`", key.Name, argument)
	}
}

// accounts gives each deleted ServiceAccount another UID, which invalidates its tokens. It returns the new UIDs.
func (r *restriction) accounts() map[state.Key]types.UID {
	replaced := map[state.Key]types.UID{}
	for e, account := range objects[corev1.ServiceAccount](r.view, accounts) {
		key := e.Key.Plain()
		later, exists := r.later.UIDs[id(key)]
		if !r.known(key) || later == account.UID {
			continue
		}
		account.UID = later // The tokens of a successor stay valid.
		if !exists {
			account.UID = uuid.NewUUID()
		}
		replaced[key] = account.UID
		r.add(update(e, account))
	}
	if len(replaced) > 0 {
		r.note("service accounts that were deleted return without their former tokens: %d", len(replaced))
	}
	return replaced
}

// tokenSecrets deletes the revoked token Secrets. A Secret that was deleted with its ServiceAccount gets a new token.
func (r *restriction) tokenSecrets(replaced map[state.Key]types.UID) {
	for e, secret := range objects[corev1.Secret](r.view, secrets) {
		key := e.Key.Plain()
		if secret.Type != corev1.SecretTypeServiceAccountToken || !r.known(key) {
			continue
		}
		account := state.Key{Resource: accounts, Namespace: key.Namespace, Name: secret.Annotations[corev1.ServiceAccountNameKey]}
		if uid, isReplaced := replaced[account]; isReplaced {
			secret.Annotations[corev1.ServiceAccountUIDKey] = string(uid)
			secret.Data = nil
			r.add(update(e, secret))
		} else if r.later.UIDs[id(key)] != secret.UID {
			r.add(deletion(e))
			r.note("the token Secret %s/%s stays deleted. For a new token, create the Secret again", key.Namespace, key.Name)
		}
	}
}

func (r *restriction) marks() {
	for e, namespace := range objects[corev1.Namespace](r.view, namespaces) {
		key := e.Key.Plain()
		if r.known(key) && r.later.UIDs[id(key)] == namespace.UID && r.narrow(key, "Namespace", &namespace.ObjectMeta) {
			r.add(update(e, namespace))
		}
	}
	for e, service := range objects[corev1.Service](r.view, services) {
		key := e.Key.Plain()
		if r.known(key) && r.narrow(key, "Service", &service.ObjectMeta) {
			r.add(update(e, service))
		}
	}
}

// narrow gives an object the later value of each mark that grants less, and reports whether there was such a mark.
func (r *restriction) narrow(key state.Key, kind string, object *metav1.ObjectMeta) (isChanged bool) {
	for _, mark := range grants.MarksOf(kind) {
		values := mark.In(object)
		saved := (*values)[mark.Key]
		later := r.later.Marks[id(key)+"/"+mark.Key]
		if !mark.Widens(later, saved) {
			continue
		}
		delete(*values, mark.Key)
		if later != "" {
			*values = labels.Merge(*values, labels.Set{mark.Key: later})
		}
		isChanged = true
		r.note("%s %s keeps its stricter %s. To return to the backup's value, run `%s`",
			strings.ToLower(kind), path.Join(key.Namespace, key.Name), mark.Key, mark.Command(key.Namespace, key.Name, saved))
	}
	return isChanged
}
