package plan

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// missingSecret reports a deleted Secret with its keys and the objects that refer to it.
func (p *planner) missingSecret(secret *Object) {
	if text(secret, "type") == "helm.sh/release.v1" {
		p.missing(KeyOf(secret), "Helm's release record is not restored. `helm upgrade --install` adopts the release's objects.")
		return
	}
	data, _ := field(secret, "data").(map[string]any)
	message := fmt.Sprintf("Its values are not kept. Create it again with the type %s", text(secret, "type"))
	if len(data) > 0 {
		message += " and the keys " + strings.Join(slices.Sorted(maps.Keys(data)), ", ")
	}
	if users := p.usersOf(secret); len(users) > 0 {
		message += ". It is needed by " + list(users)
	}
	p.missing(KeyOf(secret), "%s.", message)
}

// usersOf returns the deleted objects and the current workloads that refer to a Secret.
func (p *planner) usersOf(secret *Object) []string {
	namespace := secret.GetNamespace()
	if p.secretUsers[namespace] == nil {
		workloads, err := p.cluster.Workloads(namespace)
		p.err, p.secretUsers[namespace] = cmp.Or(p.err, err), map[string][]string{}
		for _, o := range slices.Concat(p.deleted.all, workloads) {
			if o.GetNamespace() == namespace && metav1.GetControllerOf(o) == nil {
				for _, name := range secretsIn(o.Object, "") {
					p.secretUsers[namespace][name] = append(p.secretUsers[namespace][name], KeyOf(o).String())
				}
			}
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(p.secretUsers[namespace][secret.GetName()])))
}

// secretsIn searches a value for the usual references, such as secretName and secretKeyRef.name.
func secretsIn(value any, parent string) (names []string) {
	switch value := value.(type) {
	case []any:
		for _, item := range value {
			names = append(names, secretsIn(item, parent)...)
		}
	case map[string]any:
		for key, child := range value {
			if name, ok := child.(string); ok && (key == "secretName" || (key == "name" && strings.Contains(strings.ToLower(parent), "secret"))) {
				names = append(names, name)
			}
			names = append(names, secretsIn(child, key)...)
		}
	}
	return names
}
