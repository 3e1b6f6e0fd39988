package imageregistry

import (
	"errors"
	"net/http"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/model/buildimage"
	"github.com/musterhq/muster/internal/security/access"
	accessv1 "github.com/musterhq/muster/proto/muster/access/v1"
)

// Authenticator identifies the user of a request. Without credentials, that is the anonymous user.
type Authenticator interface {
	Authenticate(r *http.Request) (access.User, error)
}

// Authorizer decides for nodes and ordinary users. Its methods are called concurrently, and do not block.
type Authorizer interface {
	// AllowsPath reports whether RBAC permits a non-resource request.
	AllowsPath(user access.User, verb, path string) bool
	// UsesImagesOf reports whether the private images of a namespace are for a user or a node.
	UsesImagesOf(user access.User, namespace string) bool
}

// catalogPath lists the repositories.
const catalogPath = "/v2/_catalog"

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

// isTrusted reports whether a request is from an administrator or a server, who may do everything.
func isTrusted(req *http.Request) bool {
	user, _ := access.UserFrom(req.Context())
	return user.Role() == accessv1.Role_ROLE_ADMIN || user.Role() == accessv1.Role_ROLE_SERVER
}

// authorize checks a request for a repository, or for another path if name is "".
func (r *Registry) authorize(w http.ResponseWriter, req *http.Request, name string) error {
	user, _ := access.UserFrom(req.Context())
	verb := strings.ToLower(req.Method)
	owner, private := buildimage.Owner(name)
	switch {
	case isTrusted(req):
		return nil
	case user.Role() == accessv1.Role_ROLE_ANONYMOUS:
		w.Header().Set("Www-Authenticate", `Basic realm="Muster"`)
		return newError(http.StatusUnauthorized, "UNAUTHORIZED", "log in with any user name and a token from `muster token user` as the password")
	case req.Method == http.MethodDelete && req.Header.Get(localHeader) != "":
		// A local deletion removes a manifest's file, whichever repositories contain the manifest.
		return newError(http.StatusForbidden, "DENIED", "%s may not delete from only one server: omit the header %s", user.Name, localHeader)
	case slices.Contains([]string{"/v2", "/v2/", catalogPath}, req.URL.Path):
		return nil // Every client begins with /v2/, and the catalog has only what the user may see.
	case r.allows(user, verb, req.URL.Path, name):
		return nil
	case !private:
		return newError(http.StatusForbidden, "DENIED", "%s may not %s %s: outside %s/NAMESPACE/, that needs a ClusterRole with the path in its nonResourceURLs",
			user.Name, verb, req.URL.Path, buildimage.Registry)
	case user.Role() != accessv1.Role_ROLE_NODE:
		return newError(http.StatusForbidden, "DENIED", "%s may not %s %s, which needs the permission to create pods in namespace %s", user.Name, verb, req.URL.Path, owner)
	}
	_, _ = r.names.read(req.Context()) // The node may have learned of its pod before this server. Without a leader, the local state decides.
	if r.allows(user, verb, req.URL.Path, name) {
		return nil
	}
	return newError(http.StatusForbidden, "DENIED", "%s may pull the images of namespace %s only for its pods", user.Name, owner)
}

// allows lets a namespace's users read and write its images, and nodes read those and the shared images. RBAC can also
// allow a path.
func (r *Registry) allows(user access.User, verb, path, name string) bool {
	owner, private := buildimage.Owner(name)
	isNode := user.Role() == accessv1.Role_ROLE_NODE
	isRead := verb == "get" || verb == "head"
	switch {
	case isNode && isRead && !private:
		return true
	case r.config.Authorizer == nil:
		return false
	case private && (isRead || !isNode) && r.config.Authorizer.UsesImagesOf(user, owner):
		return true
	}
	return r.config.Authorizer.AllowsPath(user, verb, path)
}

// visible returns the repositories that the catalog shows to a user: those that the user may read and, with the permission
// for the catalog itself, all shared repositories.
func (r *Registry) visible(req *http.Request, all []string) ([]string, error) {
	if isTrusted(req) {
		return all, nil
	}
	user, _ := access.UserFrom(req.Context())
	mayList := r.allows(user, "get", catalogPath, "")
	shown := slices.DeleteFunc(all, func(name string) bool {
		_, private := buildimage.Owner(name)
		return (private || !mayList) && !r.allows(user, "get", "/v2/"+name+"/tags/list", name)
	})
	if len(shown) == 0 && !mayList {
		return nil, newError(http.StatusForbidden, "DENIED",
			"%s has access to no image: to list the shared images, bind a ClusterRole with %s in its nonResourceURLs", user.Name, catalogPath)
	}
	return shown, nil
}
