package diskbudget

import (
	"slices"
	"strings"

	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// serviceAccountPrefix begins the user name of every ServiceAccount in Kubernetes.
const serviceAccountPrefix = "system:serviceaccount:"

// effect is what a transaction does to the state if its preconditions hold.
type effect struct {
	growth                 int // in bytes; negative if the state shrinks
	puts, creates, deletes bool
	permanent              bool // changes an entry that does not expire
	byUser                 bool
}

func effectOf(view state.View, tx *storev1.Transaction) effect {
	e := effect{byUser: slices.ContainsFunc(tx.GetAuthors(), isUser)}
	for _, op := range tx.GetOperations() {
		key := op.GetKey()
		old, exists := view.Get(state.Key{Resource: key.GetResource(), Namespace: key.GetNamespace(), Name: key.GetName()})
		switch {
		case op.GetAction() == storev1.Action_ACTION_PUT:
			e.puts = true
			e.creates = e.creates || !exists
			e.permanent = e.permanent || op.GetExpiresUnix() == 0
			e.growth += len(key.GetName()) + len(op.GetValue())
		case op.GetAction() == storev1.Action_ACTION_DELETE && exists:
			e.deletes = true
			e.permanent = e.permanent || old.Expires == 0
		default:
			continue
		}
		if exists {
			e.growth -= len(key.GetName()) + old.Size()
		}
	}
	return e
}

// isUser reports whether an author is neither a component nor a pod, both of which write around the clock.
func isUser(author *storev1.Author) bool {
	return !author.GetComponent() && !strings.HasPrefix(author.GetUser(), serviceAccountPrefix)
}
