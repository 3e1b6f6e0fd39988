package undo

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/timestamppb"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/internal/model/objectdiff"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	undov1 "github.com/musterhq/muster/proto/muster/undo/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/plan"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// maxDiffBytes limits the diffs of one response.
const maxDiffBytes = 4 << 20

var actions = map[plan.Action]undov1.Action{
	plan.Create: undov1.Action_ACTION_CREATE, plan.Update: undov1.Action_ACTION_UPDATE, plan.Delete: undov1.Action_ACTION_DELETE,
}

func encodePlan(kinds *registry.Table, change plan.Change, p plan.Plan, withManifests bool) (*undov1.PlanResponse, error) {
	out := &undov1.PlanResponse{Id: change.ID, Time: timestamppb.New(change.Time), User: change.User, Remaining: uint32(p.Remaining)}
	diffBytes := 0
	for _, s := range p.Steps {
		key := plan.KeyOf(s.Object())
		operations, err := operationsOf(kinds, s)
		if err != nil {
			return nil, fmt.Errorf("encode the undo of %s: %w", key, err)
		}
		step := &undov1.Step{Action: actions[s.Action], Object: key.String(), Namespace: key.Namespace, Operations: uint32(len(operations))}
		if s.Action == plan.Update {
			step.Summary = objectdiff.Summary(s.Before.Object, s.After.Object)
		}
		if diffBytes < maxDiffBytes {
			step.Diff = objectdiff.Unified(content(s.Before), content(s.After))
			diffBytes += len(step.GetDiff())
		}
		out.Steps, out.Operations = append(out.Steps, step), append(out.Operations, operations...)
	}
	for _, n := range p.Notes {
		note := &undov1.Note{Missing: n.Missing, Namespace: n.Key.Namespace, Message: n.Message, Skipped: n.Skipped != nil}
		if n.Key.Name != "" {
			note.Object = n.Key.String()
		}
		if n.Skipped != nil && withManifests {
			manifest, err := yaml.Marshal(n.Skipped.Object)
			if err != nil {
				return nil, fmt.Errorf("encode the manifest of %s: %w", n.Key, err)
			}
			note.Manifest = string(manifest)
		}
		out.Notes = append(out.Notes, note)
	}
	return out, nil
}

func content(o *plan.Object) objectdiff.Object {
	if o == nil {
		return nil
	}
	return o.Object
}

func operationsOf(kinds *registry.Table, s plan.Step) (out []*apiv1.Operation, err error) {
	o := s.Object()
	key := &apiv1.ObjectKey{Type: sdk.CustomType(o.GroupVersionKind()), Namespace: o.GetNamespace(), Name: o.GetName()}
	kind, served := kinds.ByKind(o.GroupVersionKind())
	if served && kind.DefinedBy == "" {
		key.Type = kind.Type
	} else {
		kind = nil // The same transaction may create the CRD.
	}
	switch s.Action {
	case plan.Delete:
		out = append(out, &apiv1.Operation{Request: &apiv1.Operation_Delete{Delete: &apiv1.DeleteRequest{
			Key: key, Uid: string(o.GetUID()), ResourceVersion: o.GetResourceVersion(), PropagationPolicy: "Background"}}})
	case plan.Create:
		value, err := marshal(kind, cmp.Or(s.WithValues, o))
		if err != nil {
			return nil, err
		}
		out = append(out, &apiv1.Operation{Request: &apiv1.Operation_Create{Create: &apiv1.CreateRequest{
			Object: &anypb.Any{TypeUrl: "type.googleapis.com/" + key.GetType(), Value: value}, FieldManager: s.Manager}}})
	case plan.Update: // only patches
	}
	for _, patch := range s.Patches {
		body, err := json.Marshal(patch.Body)
		if err != nil {
			return nil, err
		}
		out = append(out, &apiv1.Operation{Request: &apiv1.Operation_Patch{Patch: &apiv1.PatchRequest{
			Key: key, Subresource: patch.Subresource, Type: apiv1.PatchType_PATCH_TYPE_MERGE, Patch: body, FieldManager: s.Manager}}})
	}
	return out, nil
}

// marshal encodes an object as ObjectService expects it. kind is nil for a custom resource.
func marshal(kind *registry.Kind, o *plan.Object) ([]byte, error) {
	if kind == nil {
		return marshalCustom(o)
	}
	typed := kind.New()
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, typed); err != nil {
		return nil, err
	}
	return typed.Marshal()
}

// marshalCustom encodes a custom resource without its schema: the metadata in field 1, and the other fields as
// JSON in field 2.
func marshalCustom(o *plan.Object) ([]byte, error) {
	var partial metav1.PartialObjectMetadata
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, &partial); err != nil {
		return nil, err
	}
	out, err := partial.Marshal()
	if err != nil {
		return nil, err
	}
	fields := maps.Clone(o.Object)
	maps.DeleteFunc(fields, func(name string, _ any) bool { return name == "apiVersion" || name == "kind" || name == "metadata" })
	encoded, err := json.Marshal(fields)
	return protowire.AppendBytes(protowire.AppendTag(out, 2, protowire.BytesType), encoded), err
}
