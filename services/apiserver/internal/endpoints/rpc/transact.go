package rpc

import (
	"context"
	"reflect"
	"strings"

	"google.golang.org/protobuf/types/known/anypb"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	"github.com/musterhq/muster/sdk"

	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// Transact applies all operations or none.
func (s *Service) Transact(ctx context.Context, r *apiv1.TransactRequest) (*apiv1.TransactResponse, error) {
	if err := s.checkBatch(r.GetOperations()); err != nil {
		return nil, asStatus(err)
	}
	changes := make([]objects.Change, len(r.GetOperations()))
	out := &apiv1.TransactResponse{}
	warn := func(text string) { out.Warnings = append(out.Warnings, text) }
	defines := false
	for i, op := range r.GetOperations() {
		if defines && strings.HasPrefix(typeIn(requestIn(op)), sdk.CustomPrefix) {
			changes[i].Later = func(kinds *registry.Table) (objects.Change, error) { return s.by(kinds).part(ctx, op, warn) }
			continue
		}
		defines = defines || typeIn(requestIn(op)) == definitionType
		var err error
		if changes[i], err = s.part(ctx, op, warn); err != nil {
			return nil, asStatus(objects.AtOperation(i, len(changes), err))
		}
	}
	ctx = objects.WithManager(objects.WithWarnings(ctx, warn), nameOf(ctx))
	outcomes, err := s.objects.Transact(ctx, changes, r.GetDryRun())
	if err != nil {
		return nil, asStatus(err)
	}
	var written []objects.Stored
	for _, o := range outcomes {
		if !r.GetOmitObjects() {
			written = append(written, o.Object)
		}
		out.Changes = append(out.Changes, effects[o.Effect])
	}
	if err := checkResponseSize(written, r.GetDryRun()); err != nil {
		return nil, err
	}
	out.Objects = wrapAll(written, false)
	return out, nil
}

// definitionType is the message type of a CRD.
var definitionType = registry.TypeName(reflect.TypeFor[apiextensionsv1.CustomResourceDefinition]())

// typeIn returns the type of the object that a request is about.
func typeIn(request any) string {
	if r, ok := request.(interface{ GetKey() *apiv1.ObjectKey }); ok && r.GetKey() != nil {
		return r.GetKey().GetType()
	}
	if r, ok := request.(interface{ GetObject() *anypb.Any }); ok {
		return strings.TrimPrefix(r.GetObject().GetTypeUrl(), typePrefix)
	}
	return ""
}

// by returns a copy of the service that decodes operations with the given kinds.
func (s *Service) by(kinds *registry.Table) *Service {
	other := *s
	other.kinds = kinds
	return &other
}

// part decodes one operation of a transaction.
func (s *Service) part(ctx context.Context, op *apiv1.Operation, warn func(string)) (objects.Change, error) {
	c, err := s.change(ctx, op, warn)
	if err == nil && c.DryRun {
		err = apierrors.NewBadRequest("dry_run is not allowed on an operation in a transaction; set it on the request")
	}
	return c, err
}

var effects = map[objects.Effect]apiv1.Change{
	objects.Unchanged: apiv1.Change_CHANGE_NONE,
	objects.Created:   apiv1.Change_CHANGE_CREATED,
	objects.Updated:   apiv1.Change_CHANGE_UPDATED,
	objects.Deleted:   apiv1.Change_CHANGE_DELETED,
}

// change reads one operation. warn, if it is not nil, gets its warnings.
func (s *Service) change(ctx context.Context, op *apiv1.Operation, warn func(string)) (c objects.Change, err error) {
	switch r := op.GetRequest().(type) {
	case *apiv1.Operation_Create:
		c.DryRun, c.Manager = r.Create.GetDryRun(), r.Create.GetFieldManager()
		c.Raw = r.Create.GetObject().GetValue()
		c.Target, c.Create, err = s.object(ctx, r.Create.GetObject(), r.Create.GetKey(), r.Create.GetSubresource())
	case *apiv1.Operation_Update:
		c.DryRun, c.Manager = r.Update.GetDryRun(), r.Update.GetFieldManager()
		c.Raw = r.Update.GetObject().GetValue()
		c.Target, c.Update, err = s.object(ctx, r.Update.GetObject(), r.Update.GetKey(), r.Update.GetSubresource())
	case *apiv1.Operation_UpdateStatus:
		c.DryRun, c.Manager = r.UpdateStatus.GetDryRun(), r.UpdateStatus.GetFieldManager()
		c.Raw = r.UpdateStatus.GetObject().GetValue()
		c.Target, c.Update, err = s.object(ctx, r.UpdateStatus.GetObject(), nil, statusSubresource)
	case *apiv1.Operation_Patch:
		var patch objects.Patch
		c.DryRun, c.Manager = r.Patch.GetDryRun(), r.Patch.GetFieldManager()
		c.Target, patch, err = s.patch(r.Patch, warn)
		c.Patch = &patch
	case *apiv1.Operation_Delete:
		o := deleteOptions(r.Delete)
		c.DryRun = r.Delete.GetDryRun()
		c.Target, err = s.target(r.Delete.GetKey(), "")
		c.Delete = &o
	default:
		return c, apierrors.NewBadRequest("the operation is empty")
	}
	if err == nil && c.Manager != "" {
		err = checkManager(c.Manager)
	}
	return c, err
}
