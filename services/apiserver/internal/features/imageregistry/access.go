package imageregistry

import (
	"errors"
	"net/http"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/security/access"
	accessv1 "github.com/musterhq/muster/proto/muster/access/v1"
)

// Authenticator identifies the user of a request. Without credentials, that is the anonymous user.
type Authenticator interface {
	Authenticate(r *http.Request) (access.User, error)
}

// WithLogin supports `docker login`: on registry paths, it accepts a bearer token as the basic auth password,
// with any user name. Other requests pass to next unchanged.
func WithLogin(next Authenticator) Authenticator { return login{next} }

type login struct{ next Authenticator }

// Authenticate implements Authenticator. Invalid credentials yield the anonymous user, so that the registry
// responds with the challenge that clients expect.
func (l login) Authenticate(r *http.Request) (access.User, error) {
	if !strings.HasPrefix(r.URL.Path+"/", "/v2/") {
		return l.next.Authenticate(r)
	}
	if _, token, ok := r.BasicAuth(); ok {
		r = r.Clone(r.Context())
		r.Header.Set("Authorization", "Bearer "+token)
	}
	user, err := l.next.Authenticate(r)
	if status := apierrors.APIStatus(nil); err != nil && !errors.As(err, &status) {
		return access.User{Name: access.Anonymous, Groups: []string{access.Unauthenticated}}, nil
	}
	return user, err
}

// mayPush reports whether a request can be a step of a push. Nodes only pull, and servers only copy stored images.
func mayPush(req *http.Request) bool {
	user, _ := access.UserFrom(req.Context())
	return user.Role() != accessv1.Role_ROLE_NODE && user.Role() != accessv1.Role_ROLE_SERVER
}

// replicates reports whether a request is from a server that has accepted a push.
func replicates(req *http.Request) bool {
	user, _ := access.UserFrom(req.Context())
	return user.Role() == accessv1.Role_ROLE_SERVER && peersAllowed(req.Context())
}

// authorize lets nodes read, administrators and servers read and write, and other users do what RBAC allows.
func (r *Registry) authorize(w http.ResponseWriter, req *http.Request) error {
	user, _ := access.UserFrom(req.Context())
	switch user.Role() {
	case accessv1.Role_ROLE_ADMIN, accessv1.Role_ROLE_SERVER:
		return nil
	case accessv1.Role_ROLE_NODE:
		if req.Method == http.MethodGet || req.Method == http.MethodHead {
			return nil
		}
	case accessv1.Role_ROLE_ANONYMOUS:
		w.Header().Set("Www-Authenticate", `Basic realm="Muster"`)
		return newError(http.StatusUnauthorized, "UNAUTHORIZED", "log in with any user name and a token from `muster token user` as the password")
	}
	// A local deletion removes a manifest's file, whichever repositories contain the manifest.
	if req.Method == http.MethodDelete && req.Header.Get(localHeader) != "" {
		return newError(http.StatusForbidden, "DENIED", "%s may not delete from only one server: omit the header %s", user.Name, localHeader)
	}
	if r.allowed != nil && r.allowed(user, req) {
		return nil
	}
	return newError(http.StatusForbidden, "DENIED",
		"%s may not %s %s: bind a ClusterRole with this path or /v2/* in its nonResourceURLs", user.Name, strings.ToLower(req.Method), req.URL.Path)
}
