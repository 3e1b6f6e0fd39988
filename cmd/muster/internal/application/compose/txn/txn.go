// Package txn writes a project's objects in as few transactions as possible.
package txn

import (
	"fmt"
	"math"
	"strconv"
	"sync"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/builtin"
	"github.com/musterhq/muster/sdk"
)

// maxBatchBytes keeps a transaction and its response below the server's limit.
const maxBatchBytes = 3 << 20

// Manifest is an object to apply. The typed form is for reading only: it cannot express which fields are set.
type Manifest struct {
	Fields *unstructured.Unstructured
	Typed  sdk.Object
}

// NewManifest decodes an object of a built-in kind.
func NewManifest(u *unstructured.Unstructured) (Manifest, error) {
	typed, err := builtin.Scheme().New(u.GroupVersionKind())
	if err == nil {
		err = runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, typed)
	}
	if err != nil {
		return Manifest{}, fmt.Errorf("decode %s %s: %w", u.GetKind(), u.GetName(), err)
	}
	return Manifest{u.DeepCopy(), typed.(sdk.Object)}, nil
}

// Key names the object.
func (m Manifest) Key() watched.Key { return watched.KeyOf(m.Typed) }

// Annotate sets an annotation, or removes it if the value is empty.
func (m Manifest) Annotate(name, value string) {
	if value == "" {
		unstructured.RemoveNestedField(m.Fields.Object, "metadata", "annotations", name)
		return
	}
	_ = unstructured.SetNestedField(m.Fields.Object, value, "metadata", "annotations", name) // The metadata has been decoded.
}

// Apply takes over conflicting fields, because the Compose file decides.
func (m Manifest) Apply() sdk.Operation {
	return sdk.ApplyTypeOp(sdk.TypeName(m.Typed), translate.Manager, m.Fields.Object, sdk.Force())
}

// ApplyNew is Apply for an object that must not exist. The server ignores the resourceVersion when it creates the object, and
// otherwise reports a conflict. A create operation would record the fields for another manager than that of Apply.
func (m Manifest) ApplyNew() sdk.Operation {
	m.Fields = m.Fields.DeepCopy()
	m.Fields.SetResourceVersion(strconv.FormatInt(math.MaxInt64, 10))
	return m.Apply()
}

// Step is operations that belong in one transaction.
type Step struct {
	// Subject names the object in errors.
	Subject string
	Ops     []sdk.Operation
	Bytes   int
	// Advice follows the reason for a rejection.
	Advice string
	// Applied is set if the step applies a manifest.
	Applied Manifest
	// MayExceedQuota is true if the step need not fit into the quotas, because it frees as much as it takes.
	MayExceedQuota bool
}

// Step returns the step that applies the manifest.
func (m Manifest) Step() Step {
	return Step{
		Subject: m.Key().String(),
		Ops:     []sdk.Operation{m.Apply()},
		Bytes:   len(JSON(m.Fields)),
		Applied: m,
	}
}

// Batch returns a transaction with as many of the steps as fit but at least the minimum, and the step of each operation.
func Batch(steps []Step, minimum int) (tx *sdk.Transaction, stepOf []int) {
	tx = &sdk.Transaction{}
	bytes := 0
	for i, s := range steps {
		bytes += s.Bytes
		isFull := bytes > maxBatchBytes || tx.Len()+len(s.Ops) > sdk.MaxOperations
		if i >= minimum && isFull {
			break
		}
		for _, op := range s.Ops {
			tx.Add(op)
			stepOf = append(stepOf, i)
		}
	}
	return tx, stepOf
}

// StoredFields returns the result of a transaction's operation.
func StoredFields(done *sdk.Done, index int) (*unstructured.Unstructured, error) {
	registerTypes()
	return sdk.Stored[*unstructured.Unstructured](done, index)
}

var registerTypes = sync.OnceFunc(func() { sdk.RegisterTypes(builtin.Scheme()) })
