package users

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/util/rand"

	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	sessionv1 "github.com/musterhq/muster/proto/muster/session/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	maxRoles     = 100
	clusterAdmin = "cluster-admin"
	clusterRole  = "ClusterRole"
)

var (
	standardRoles = []string{"view", "edit", "admin", clusterAdmin}
	// notInNames matches what a binding's name does not take from a user name.
	notInNames = regexp.MustCompile(`[^A-Za-z0-9.@-]+`)
)

// binding is a RoleBinding or, without a namespace, a ClusterRoleBinding. Both have the same fields and encoding.
type binding struct{ rbacv1.RoleBinding }

// scopedRole is a standard role in one namespace, or in all.
type scopedRole struct{ role, namespace string }

func bindingsIn(view state.View) ([]binding, error) {
	var all []binding
	for _, resource := range []string{"clusterrolebindings", "rolebindings"} {
		for entry := range view.List(rbacv1.Resource(resource).String(), "") {
			var b binding
			if err := b.Unmarshal(entry.Value()); err != nil {
				return nil, status.Errorf(codes.Internal, "read %s %s: %v", resource, entry.Key.Name, err)
			}
			b.ResourceVersion = strconv.FormatUint(entry.ModRevision, 10)
			all = append(all, b)
		}
	}
	return all, nil
}

// bindingsOf returns the bindings that name a user.
func bindingsOf(view state.View, name string) ([]binding, error) {
	all, err := bindingsIn(view)
	return slices.DeleteFunc(all, func(b binding) bool { return !slices.ContainsFunc(b.Subjects, isUser(name)) }), err
}

func isUser(name string) func(rbacv1.Subject) bool {
	return func(s rbacv1.Subject) bool { return s.Kind == rbacv1.UserKind && s.Name == name }
}

func (b binding) isStandard() bool {
	return b.RoleRef.Kind == clusterRole && slices.Contains(standardRoles, b.RoleRef.Name)
}

func (b binding) object() sdk.Marshaler {
	if b.Namespace == "" {
		return &rbacv1.ClusterRoleBinding{ObjectMeta: b.ObjectMeta, Subjects: b.Subjects, RoleRef: b.RoleRef}
	}
	return &b.RoleBinding
}

// without returns the operation that takes a user out of the binding, and deletes a binding with no other subject.
// A binding with a finalizer is only emptied, because it would keep granting its role after its deletion.
func (b binding) without(name string) (*apiv1.Operation, error) {
	b.Subjects = slices.DeleteFunc(slices.Clone(b.Subjects), isUser(name))
	if len(b.Subjects) == 0 && len(b.Finalizers) == 0 {
		key := &apiv1.ObjectKey{Type: sdk.TypeName(b.object()), Namespace: b.Namespace, Name: b.Name}
		return &apiv1.Operation{Request: &apiv1.Operation_Delete{Delete: &apiv1.DeleteRequest{Key: key, ResourceVersion: b.ResourceVersion}}}, nil
	}
	encoded, err := sdk.Encode(b.object())
	return &apiv1.Operation{Request: &apiv1.Operation_Update{Update: &apiv1.UpdateRequest{Object: encoded}}}, err
}

// bind returns the operation that creates a binding of the role to a user.
func (r scopedRole) bind(name string) (*apiv1.Operation, error) {
	bindingName := fmt.Sprintf("%.100s-%s-%s", notInNames.ReplaceAllString(name, "-"), r.role, rand.String(5))
	encoded, err := sdk.Encode(binding{rbacv1.RoleBinding{
		Namespace: r.namespace, Name: bindingName,
		Subjects: []rbacv1.Subject{{APIGroup: rbacv1.GroupName, Kind: rbacv1.UserKind, Name: name}},
		RoleRef:  rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: clusterRole, Name: r.role},
	}}.object())
	return &apiv1.Operation{Request: &apiv1.Operation_Create{Create: &apiv1.CreateRequest{Object: encoded}}}, err
}

// parseRoles validates the roles of a request, and omits duplicates.
func parseRoles(grants []*sessionv1.RoleGrant) ([]scopedRole, error) {
	if len(grants) == 0 || len(grants) > maxRoles {
		return nil, status.Errorf(codes.InvalidArgument, "specify 1 to %d roles", maxRoles)
	}
	var roles []scopedRole
	for _, grant := range grants {
		r := scopedRole{grant.GetRole(), grant.GetNamespace()}
		switch {
		case !slices.Contains(standardRoles, r.role):
			return nil, status.Errorf(codes.InvalidArgument, "the role %.63q is not view, edit, admin or cluster-admin", r.role)
		case r.role == clusterAdmin && r.namespace != "":
			return nil, status.Error(codes.InvalidArgument, "cluster-admin applies to the whole cluster: use the role admin for a namespace")
		case !slices.Contains(roles, r):
			roles = append(roles, r)
		}
	}
	return roles, nil
}

// setRoles replaces a user's standard roles. It does not write the bindings that are already as wanted.
func (s *Service) setRoles(ctx context.Context, view state.View, name string, grants []*sessionv1.RoleGrant) error {
	wanted, err := parseRoles(grants)
	if err != nil {
		return err
	}
	current, err := bindingsOf(view, name)
	if err != nil {
		return err
	}
	missing := slices.Clone(wanted)
	var unwanted []binding
	for _, b := range current {
		if !b.isStandard() {
			continue
		}
		has := scopedRole{b.RoleRef.Name, b.Namespace}
		missing = slices.DeleteFunc(missing, func(r scopedRole) bool { return r == has })
		if !slices.Contains(wanted, has) {
			unwanted = append(unwanted, b)
		}
	}
	return s.rebind(ctx, name, unwanted, missing)
}

// removeRoles takes a user out of all bindings, and reports whether there were any.
func (s *Service) removeRoles(ctx context.Context, view state.View, name string) (bool, error) {
	current, err := bindingsOf(view, name)
	if err != nil {
		return false, err
	}
	return len(current) > 0, s.rebind(ctx, name, current, nil)
}

// rebind takes a user out of bindings and binds roles, in one transaction of the caller.
func (s *Service) rebind(ctx context.Context, name string, leave []binding, join []scopedRole) error {
	request := &apiv1.TransactRequest{OmitObjects: true}
	for _, b := range leave {
		operation, err := b.without(name)
		if err != nil {
			return status.Error(codes.Internal, err.Error())
		}
		request.Operations = append(request.Operations, operation)
	}
	for _, role := range join {
		operation, err := role.bind(name)
		if err != nil {
			return status.Error(codes.Internal, err.Error())
		}
		request.Operations = append(request.Operations, operation)
	}
	if len(request.GetOperations()) == 0 {
		return nil
	}
	api, info := s.config.API, &grpc.UnaryServerInfo{FullMethod: apiv1.ObjectService_Transact_FullMethodName}
	_, err := api.AuditInterceptor(ctx, request, info, func(ctx context.Context, _ any) (any, error) {
		return api.FairnessInterceptor(ctx, request, info, func(ctx context.Context, _ any) (any, error) { return api.Transact(ctx, request) })
	})
	return err
}
