package objects

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/mergepatch"
	"k8s.io/apimachinery/pkg/util/strategicpatch"

	"github.com/musterhq/muster/services/apiserver/internal/endpoints/codec"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// mergeStrategic applies a strategic merge patch and decodes the result into obj. It returns the patch as
// errors quote it, and errors for unknown and duplicate fields.
func (p Patch) mergeStrategic(old, obj registry.Object) (string, []error, error) {
	before, err := runtime.DefaultUnstructuredConverter.ToUnstructured(old)
	if err != nil {
		return "", nil, fmt.Errorf("encode %q to patch it: %w", old.GetName(), err)
	}
	patch := map[string]any{}
	found, err := p.Validation.Read(p.Data, &patch)
	if err != nil {
		return "", nil, apierrors.NewBadRequest(err.Error())
	}
	if err := checkMerge(before, patch, old); err != nil {
		return "", nil, err
	}
	after, err := mergeMaps(before, patch, old)
	if err != nil {
		return "", nil, err
	}
	shown := fmt.Sprintf("%+v", patch)
	err = runtime.DefaultUnstructuredConverter.FromUnstructuredWithValidation(after, obj, p.Validation != codec.Ignore)
	if strict, ok := runtime.AsStrictDecodingError(err); ok {
		return shown, append(found, strict.Errors()...), nil
	}
	if err != nil {
		return "", nil, invalidPatchError(shown, err)
	}
	return shown, found, nil
}

// mergeMaps merges a patch into an object of a type, and returns an API error if it cannot.
func mergeMaps(object, patch map[string]any, typed registry.Object) (merged map[string]any, err error) {
	defer func() {
		// The library compares these values without checking their types.
		if recover() != nil {
			err = apierrors.NewBadRequest("a merge key, a directive or a list item in the strategic merge patch has the wrong type")
		}
	}()
	if merged, err = strategicpatch.StrategicMergeMapPatch(object, patch, typed); err != nil {
		return nil, strategicError(err)
	}
	return merged, nil
}

// maxMergedItems bounds the lists that a strategic merge patch merges, which takes quadratic time.
const (
	maxMergedItems = 3000
	maxMergeCost   = maxMergedItems * maxMergedItems
)

// checkMerge rejects a patch whose lists cost more to merge than one list of maxMergedItems.
func checkMerge(object, patch map[string]any, typed registry.Object) error {
	schema, err := strategicpatch.NewPatchMetaFromStruct(typed)
	if err == nil && mergeCost(object, patch, schema) > maxMergeCost {
		return apierrors.NewRequestEntityTooLargeError(fmt.Sprintf(
			"a strategic merge patch can merge lists of up to %d items, counting the stored ones, and fewer if it also orders them: "+
				"use server-side apply or another patch type", maxMergedItems))
	}
	return nil
}

// mergeCost sums the squared lengths of the lists that the patch merges into the object.
func mergeCost(object, patch map[string]any, schema strategicpatch.LookupPatchMeta) int {
	cost := 0
	for key, value := range patch {
		switch value := value.(type) {
		case map[string]any:
			inner, _ := object[key].(map[string]any)
			if below, _, err := schema.LookupPatchMetadataForStruct(key); err == nil {
				cost += mergeCost(inner, value, below)
			}
		case []any:
			_, name, directive := strings.Cut(key, "/") // $setElementOrder/NAME or $deleteFromPrimitiveList/NAME
			if !directive {
				name = key
			}
			stored, _ := object[name].([]any)
			added, _ := patch[name].([]any)
			below, meta, err := schema.LookupPatchMetadataForSlice(name)
			switch {
			case directive:
				longest := max(len(stored), len(added), len(value))
				cost += longest * longest
			case err == nil && slices.Contains(meta.GetPatchStrategies(), "merge"):
				cost += listCost(stored, value, meta.GetPatchMergeKey(), below)
			}
		}
	}
	return cost
}

// listCost is mergeCost for a list whose items are matched by key. Each item of the patch is merged into the result of
// the earlier items with its key, so it costs at most as much as all of them together.
func listCost(stored, patch []any, key string, schema strategicpatch.LookupPatchMeta) int {
	cost := (len(stored) + len(patch)) * (len(stored) + len(patch))
	storedByKey := groupBy(stored, key)
	for name, items := range groupBy(patch, key) {
		cost += len(items) * mergeCost(union(storedByKey[name]), union(items), schema)
		if cost > maxMergeCost {
			break // The sum must not overflow.
		}
	}
	return min(cost, maxMergeCost+1)
}

// groupBy groups the maps in a list by their value of a key.
func groupBy(list []any, key string) map[string][]map[string]any {
	groups := map[string][]map[string]any{}
	for _, item := range list {
		if item, ok := item.(map[string]any); ok {
			name := fmt.Sprint(item[key])
			groups[name] = append(groups[name], item)
		}
	}
	return groups
}

// union returns a map with the lists of all the given maps concatenated. It does not modify them.
func union(all []map[string]any) map[string]any {
	if len(all) == 1 {
		return all[0]
	}
	lists, nested := map[string][]any{}, map[string][]map[string]any{}
	for _, one := range all {
		for key, value := range one {
			switch value := value.(type) {
			case []any:
				lists[key] = append(lists[key], value...)
			case map[string]any:
				nested[key] = append(nested[key], value)
			}
		}
	}
	out := map[string]any{}
	for key, maps := range nested {
		out[key] = union(maps)
	}
	for key, list := range lists {
		out[key] = list
	}
	return out
}

// The errors of a malformed strategic merge patch, and of one that does not fit the object.
var (
	badStrategic = []error{
		mergepatch.ErrBadJSONDoc, mergepatch.ErrBadPatchFormatForPrimitiveList, mergepatch.ErrBadPatchFormatForRetainKeys,
		mergepatch.ErrBadPatchFormatForSetElementOrderList, mergepatch.ErrUnsupportedStrategicMergePatchFormat,
	}
	unfitStrategic = []error{mergepatch.ErrNoListOfLists, mergepatch.ErrPatchContentNotMatchRetainKeys}
)

func strategicError(err error) error {
	is := func(known error) bool { return errors.Is(err, known) }
	switch {
	case slices.ContainsFunc(badStrategic, is):
		return apierrors.NewBadRequest(err.Error())
	case slices.ContainsFunc(unfitStrategic, is):
		return unprocessable(err)
	}
	return unknownError(err)
}
