// Package access identifies gRPC callers and checks which methods their role may call. Authorization for
// individual objects happens later.
package access

import (
	"context"
	"crypto/x509"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	authenticationv1 "k8s.io/api/authentication/v1"

	"github.com/musterhq/muster/internal/security/pki"
	accessv1 "github.com/musterhq/muster/proto/muster/access/v1"
)

// Anonymous is Kubernetes' user name for callers without credentials.
const Anonymous = "system:anonymous"

// The groups of all authenticated and all unauthenticated callers.
const (
	Authenticated   = "system:authenticated"
	Unauthenticated = "system:unauthenticated"
)

// User is a caller. Its slices and maps are shared, and must not be modified.
type User struct {
	Name   string
	Groups []string
	// UID distinguishes users of the same name. It may be empty.
	UID string
	// Extra holds additional attributes, such as the pod that a token is bound to.
	Extra map[string][]string
	// By is the impersonator, or nil.
	By *User
	// Controller is the service account of kube-system that a built-in controller acts as. It changes
	// only what Presented returns, never the user's permissions.
	Controller string
}

// Presented returns the user that admission and the audit log see.
func (u User) Presented() User {
	if u.Controller == "" {
		return u
	}
	const namespace = "kube-system"
	return User{Name: ServiceAccountPrefix + namespace + ":" + u.Controller, Groups: append(ServiceAccountGroups(namespace), Authenticated), Extra: u.Extra}
}

// Info returns the user as Kubernetes' API represents it.
func (u User) Info() authenticationv1.UserInfo {
	out := authenticationv1.UserInfo{Username: u.Name, UID: u.UID, Groups: u.Groups}
	for key, values := range u.Extra {
		if out.Extra == nil {
			out.Extra = map[string]authenticationv1.ExtraValue{}
		}
		out.Extra[key] = values
	}
	return out
}

// Role returns the user's single role. Groups take precedence: a name alone never makes a user a server or a
// node.
func (u User) Role() accessv1.Role {
	switch {
	case slices.Contains(u.Groups, pki.GroupAdmins):
		return accessv1.Role_ROLE_ADMIN
	case slices.Contains(u.Groups, pki.GroupServers):
		return accessv1.Role_ROLE_SERVER
	case u.Name == pki.UserScheduler:
		return accessv1.Role_ROLE_SCHEDULER
	case u.Name == pki.UserControllerManager:
		return accessv1.Role_ROLE_CONTROLLER_MANAGER
	case u.NodeName() != "":
		return accessv1.Role_ROLE_NODE
	case u.Name == "" || u.Name == Anonymous:
		return accessv1.Role_ROLE_ANONYMOUS
	}
	return accessv1.Role_ROLE_USER
}

// NodeName returns the node name if the user is an agent, or "".
func (u User) NodeName() string {
	return pki.Identity{User: u.Name, Groups: u.Groups}.NodeName()
}

type userKey struct{}

// WithUser returns a context that carries the caller.
func WithUser(ctx context.Context, u User) context.Context {
	return context.WithValue(ctx, userKey{}, u)
}

// AsServer returns a context that acts as the named server, on behalf of a built-in controller if one is named.
func AsServer(ctx context.Context, name, controller string) context.Context {
	id := pki.ServerIdentity(name)
	return WithUser(ctx, User{Name: id.User, Groups: id.Groups, Controller: controller})
}

// UserFrom returns the caller that WithUser stored.
func UserFrom(ctx context.Context) (User, bool) {
	u, ok := ctx.Value(userKey{}).(User)
	return u, ok
}

// UserFromPeer returns the caller from its client certificate, which the handshake has verified. A caller
// without a certificate is anonymous.
func UserFromPeer(ctx context.Context) (User, error) {
	if _, ok := peer.FromContext(ctx); !ok {
		return User{}, status.Error(codes.Unauthenticated, "the call has no peer")
	}
	leaf := PeerCertificate(ctx)
	if leaf == nil {
		return User{Name: Anonymous}, nil
	}
	id := pki.IdentityOf(leaf)
	return User{Name: id.User, Groups: id.Groups}, nil
}

// PeerCertificate returns the client certificate of a gRPC call, or nil.
func PeerCertificate(ctx context.Context) *x509.Certificate {
	p, ok := peer.FromContext(ctx)
	if !ok {
		return nil
	}
	info, ok := p.AuthInfo.(credentials.TLSInfo)
	if !ok || len(info.State.PeerCertificates) == 0 {
		return nil
	}
	return info.State.PeerCertificates[0]
}
