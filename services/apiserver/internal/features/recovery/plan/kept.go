package plan

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/model/composemeta"
)

// Secrets has the values that the servers have kept. Both methods return nil if the values are not kept, and Forbidden if the
// caller may not read them. The planner may modify the results.
type Secrets interface {
	// Deleted returns a Secret as it was when it was deleted.
	Deleted(secret *Object) (*corev1.Secret, error)
	// Replaced returns a Secret as it was before the change to undo, if that change is itself an undo.
	Replaced(secret *Object) (*corev1.Secret, error)
}

// keptSecret returns a deleted Secret with its values, or nil.
func (p *planner) keptSecret(was *Object) *corev1.Secret {
	secret, known := p.kept[was.GetUID()]
	if !known && p.Secrets != nil {
		secret = p.readKept(was, p.Secrets.Deleted)
		p.kept[was.GetUID()] = secret
	}
	return secret
}

func (p *planner) readKept(o *Object, read func(*Object) (*corev1.Secret, error)) *corev1.Secret {
	secret, err := read(o)
	if apierrors.IsForbidden(err) {
		p.missing(KeyOf(o), "Its values are kept, but you may not get them. An administrator can undo the same ID.")
		return nil
	}
	p.err = cmp.Or(p.err, err)
	return secret
}

// restoreSecret adds the kept values to the creation of a Secret. It returns false if the Secret must be omitted.
func (p *planner) restoreSecret(step *Step) bool {
	secret := p.keptSecret(step.Was)
	if secret == nil {
		p.missingSecret(step.Was)
		return false
	}
	if helmRecord(step.Was) && !p.reinstate(step.After, secret) {
		return false
	}
	step.WithValues = step.After.DeepCopy()
	set(step.WithValues, encodeValues(secret.Data), "data")
	step.WithValues.SetAnnotations(secret.Annotations) // The history omits those that may contain a value.
	return true
}

func encodeValues(data map[string][]byte) map[string]any {
	encoded := map[string]any{}
	for key, value := range data {
		encoded[key] = base64.StdEncoding.EncodeToString(value)
	}
	return encoded
}

// revertSecrets plans an undo of Secrets only.
func (p *planner) revertSecrets() {
	isWanted := func(o *Object) bool {
		return KeyOf(o).Kind == secretKind && !helmRecord(o) && !isRecord(o) && p.wanted(o)
	}
	for _, was := range p.deleted.all {
		if isWanted(was) && text(was, "type") != string(corev1.SecretTypeServiceAccountToken) {
			p.returnValues(was)
		}
	}
	for _, d := range p.Change.Objects {
		if d.SecretChanged && !d.Deletes() && isWanted(d.object()) {
			p.revertValues(d)
		}
	}
}

// returnValues gives a deleted Secret's successor the former values, or creates the Secret. Additional keys stay, because
// the new deployment may need them.
func (p *planner) returnValues(was *Object) {
	key := KeyOf(was)
	secret := p.keptSecret(was)
	if secret == nil {
		p.missing(key, "Its former values are not available. If they differ from the current values, the application may be unable to use its restored data.")
		return
	}
	live := p.get(key, "v1")
	switch {
	case live != nil:
		values := map[string][]byte{}
		maps.Copy(values, typed[corev1.Secret](live).Data)
		maps.Copy(values, secret.Data)
		p.setValues(live, values)
	case !composemeta.Managed(was) || field(was, "immutable") != true:
		p.restore(key, was)
	case !p.composeUses(secret):
		p.restore(key, was)
		p.missing(key, "It has the former variables or secrets of a Compose service, but the project now has other values, and does not use it. "+
			"If the restored data needs them, put them in the Compose file, and run `muster compose up`.")
	}
}

// composeUses reports whether a workload uses a Secret with the same values. Compose gives such a Secret another name in each deployment.
func (p *planner) composeUses(secret *corev1.Secret) bool {
	workloads, err := p.cluster.Workloads(secret.Namespace)
	p.err = cmp.Or(p.err, err)
	stem := secret.Name[:strings.LastIndex(secret.Name, "-")+1]
	for _, workload := range workloads {
		for _, name := range secretsIn(workload.Object, "") {
			if !strings.HasPrefix(name, stem) {
				continue
			}
			if live := p.peek(Key{secretKind, secret.Namespace, name}); live != nil && maps.EqualFunc(typed[corev1.Secret](live).Data, secret.Data, bytes.Equal) {
				return true
			}
		}
	}
	return false
}

// revertValues plans the return of the values that an undo has replaced.
func (p *planner) revertValues(d Delta) {
	key := d.Key()
	var secret *corev1.Secret
	if p.Secrets != nil {
		secret = p.readKept(d.Before, p.Secrets.Replaced)
	}
	if secret == nil {
		p.missing(key, "The values of Secrets are never recorded, so they cannot be reverted.")
		return
	}
	if live := p.get(key, "v1"); live != nil {
		p.setValues(live, secret.Data)
	} else {
		p.missing(key, "It has been deleted since.")
	}
}

// setValues plans the update of a Secret's values. The step's objects only name the keys that change.
func (p *planner) setValues(live *Object, values map[string][]byte) {
	key := KeyOf(live)
	current := typed[corev1.Secret](live).Data
	before := withoutValues(live)
	after := before.DeepCopy()
	patch := &Object{Object: map[string]any{}}
	for name, value := range current {
		if wanted, stays := values[name]; !stays || !bytes.Equal(value, wanted) {
			set(before, "(current value)", "data", name)
			set(patch, nil, "data", name)
		}
	}
	for name, value := range values {
		if had, exists := current[name]; !exists || !bytes.Equal(value, had) {
			set(after, "(former value)", "data", name)
			set(patch, base64.StdEncoding.EncodeToString(value), "data", name)
		}
	}
	switch {
	case len(patch.Object) == 0:
		return
	case field(live, "immutable") == true:
		p.missing(key, "It is immutable, and keeps its current values. Delete it, and run `muster undo %d --only %s`.", p.Change.ID, key.argument())
		return
	}
	patch.SetResourceVersion(live.GetResourceVersion())
	patches := slices.Concat([]Patch{{Body: patch.Object}}, ownersPatch(live.GetManagedFields()))
	p.Steps = append(p.Steps, Step{Action: Update, Before: before, After: after, Manager: manager, Patches: patches})
	if users := p.usersOf(live); len(users) > 0 {
		p.warn(key, "Running pods keep the values in their environment until they restart. It is used by %s.", list(users))
	}
}
