package inventory

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/internal/model/inventorymeta"
	"github.com/musterhq/muster/sdk"
)

const (
	format = "1"
	// maxBytes limits the list of objects, with the longest state for each, to what fits in a ConfigMap.
	maxBytes = 1000 << 10
)

// state is what the check for a mass deletion remembers about an object.
type state string

const (
	established state = ""
	// added objects have appeared since the last Prune.
	added state = "added"
	// held objects have left the manifests in a mass deletion, and await a confirmation.
	held state = "held"
)

// entry is one line of the list of objects.
type entry struct {
	Ref
	State state `json:"state,omitempty"`
}

// record is the content of an inventory.
type record struct {
	stored  *corev1.ConfigMap // without a resourceVersion if it does not exist
	objects map[Ref]state
	// digest identifies the objects of the latest apply, and complete is true once they have been applied.
	digest   string
	complete bool
	// recorded is true if the latest apply is a revision.
	recorded bool
}

func (inv Inventory) read(ctx context.Context) (*record, error) {
	at := inv.ConfigMap()
	stored, err := sdk.Get[*corev1.ConfigMap](ctx, inv.Client, at.Namespace, at.Name)
	switch {
	case apierrors.IsNotFound(err):
		stored = &corev1.ConfigMap{
			Namespace: at.Namespace, Name: at.Name, Labels: map[string]string{inventorymeta.FormatLabel: format},
		}
	case err != nil:
		return nil, err
	case stored.Labels[inventorymeta.FormatLabel] != format:
		return nil, fmt.Errorf("%s lacks the label %s=%s: choose another inventory name, or upgrade muster if a newer version wrote it",
			at, inventorymeta.FormatLabel, format)
	}
	return decode(stored)
}

func decode(stored *corev1.ConfigMap) (*record, error) {
	at := Ref{Kind: "ConfigMap", Namespace: stored.Namespace, Name: stored.Name}
	r := &record{stored: stored, objects: map[Ref]state{}, digest: stored.Data["digest"], complete: stored.Data["complete"] == "true"}
	r.recorded = application.IsCurrent(stored)
	for line := range strings.Lines(strings.TrimSpace(stored.Data["objects"])) {
		var e entry
		if err := json.Unmarshal([]byte(line), &e); err != nil || e.Namespace == "" || e.Name == "" {
			return nil, fmt.Errorf("%s has the invalid line %.200q: fix the line, or delete the ConfigMap, which deletes no other object", at, line)
		}
		r.objects[e.Ref] = e.State
	}
	return r, nil
}

func (r *record) begin(declared Set) {
	r.add(declared)
	digest := digestOf(declared)
	r.complete = r.complete && r.digest == digest
	r.digest = digest
}

func (r *record) add(declared Set) {
	for ref := range declared {
		was, known := r.objects[ref]
		switch {
		case !known:
			r.objects[ref] = added
		case was == held:
			r.objects[ref] = established
		}
	}
}

// writeOps returns the operation that stores a changed record. It fails if another client has written the inventory.
func (r *record) writeOps() ([]sdk.Operation, error) {
	objects, err := r.encodeObjects()
	if err != nil {
		return nil, err
	}
	next := r.stored.DeepCopy()
	next.Data = map[string]string{"objects": objects, "digest": r.digest, "complete": strconv.FormatBool(r.complete)}
	if r.recorded {
		next.Data[application.RecordedKey] = "true"
	}
	exists := next.ResourceVersion != ""
	switch {
	case objects == "" && exists:
		return []sdk.Operation{sdk.DeleteOp[*corev1.ConfigMap](next.Namespace, next.Name, sdk.DeleteOptions{ResourceVersion: next.ResourceVersion})}, nil
	case objects == "" || maps.Equal(next.Data, r.stored.Data):
		return nil, nil
	case exists:
		return []sdk.Operation{sdk.UpdateOp(next)}, nil
	}
	return []sdk.Operation{sdk.CreateOp(next)}, nil
}

func (r *record) encodeObjects() (string, error) {
	var text strings.Builder
	size := 0
	for _, ref := range slices.SortedFunc(maps.Keys(r.objects), Ref.compare) {
		line, _ := json.Marshal(entry{ref, r.objects[ref]}) // Strings can always be encoded.
		text.Write(line)
		text.WriteByte('\n')
		longest, _ := json.Marshal(entry{ref, added})
		size += len(longest) + 1
	}
	if size > maxBytes {
		return "", fmt.Errorf("the names of %d objects exceed an inventory's limit of %d KiB: split the manifests into several inventories",
			len(r.objects), maxBytes>>10)
	}
	return text.String(), nil
}
