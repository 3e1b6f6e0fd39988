package migrate

import "github.com/musterhq/muster/internal/model/level"

// steps returns all steps, in the order in which they run.
func steps() []step {
	return []step{
		{level.NamespaceBoundary, "label the namespaces whose users run privileged pods", labelPrivileged},
		{level.NamespaceBoundary, "share the backends that routes of other namespaces use", shareBackends},
	}
}
