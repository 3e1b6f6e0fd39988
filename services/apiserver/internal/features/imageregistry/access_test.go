package imageregistry_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/security/access"
)

var (
	// tenant may create pods in namespace shop, and neighbour in namespace blog.
	tenant    = access.User{Name: "shop"}
	neighbour = access.User{Name: "blog"}
	// publisher has a ClusterRole for the catalog and for the repositories of Docker Hub.
	publisher = access.User{Name: "publisher"}
)

const tenantImages = "/v2/muster.internal/shop/"

// grants has the permissions of the users above. The node has pods of both namespaces.
type grants struct{}

func (grants) AllowsPath(user access.User, _, path string) bool {
	return user.Name == publisher.Name && (path == "/v2/_catalog" || strings.HasPrefix(path, "/v2/docker.io/"))
}

func (grants) UsesImagesOf(user access.User, namespace string) bool {
	return user.Name == namespace || (user.Name == node.Name && namespace != "elsewhere")
}

func TestAccessToRepositories(t *testing.T) {
	inCluster(t, 1, func(c *cluster) {
		const unused = "muster.internal/elsewhere/web"
		image := newImage()
		for _, name := range []string{app, builds, unused} {
			c.push(name, "1", image)
		}
		for _, test := range []struct {
			user        access.User
			name        string
			read, write int
		}{
			{tenant, builds, http.StatusOK, http.StatusCreated},
			{tenant, app, http.StatusForbidden, http.StatusForbidden},
			{neighbour, builds, http.StatusForbidden, http.StatusForbidden},
			{publisher, app, http.StatusOK, http.StatusCreated},
			{publisher, builds, http.StatusForbidden, http.StatusForbidden},
			{node, builds, http.StatusOK, http.StatusForbidden},
			{node, unused, http.StatusForbidden, http.StatusForbidden},
		} {
			c.wantAs(test.user, test.read, 0, http.MethodGet, test.name+"/manifests/1", nil)
			c.wantAs(test.user, test.read, 0, http.MethodGet, test.name+"/tags/list", nil)
			c.wantAs(test.user, test.write, 0, http.MethodPut, test.name+"/manifests/1", image.manifest)
		}
		for want, user := range map[string]access.User{builds: tenant, app: publisher, app + `","` + builds: node} {
			got := c.wantAs(user, http.StatusOK, 0, http.MethodGet, "_catalog", nil)
			if got != `{"repositories":["`+want+`"]}` {
				c.Errorf("the catalog of %s is %s, want %s", user.Name, got, want)
			}
		}
		c.wantAs(tenant, http.StatusForbidden, 0, http.MethodDelete, "_unused", nil)
	})
}

func TestATenantCannotDeleteAnotherRepositorysImage(t *testing.T) {
	s := start(t, t.TempDir())
	image := s.load(t)
	digest, err := image.Digest()
	if err != nil {
		t.Fatal(err)
	}
	for local, want := range map[string]int{"": http.StatusNotFound, "1": http.StatusForbidden} {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodDelete, s.URL+tenantImages+"web/manifests/"+digest.String(), nil)
		if err != nil {
			t.Fatal(err)
		}
		request.Header.Set("Muster-Local", local)
		response, err := as{tenant, s.Client().Transport}.RoundTrip(request)
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		if response.StatusCode != want {
			t.Errorf("Muster-Local %q: got %s, want %d", local, response.Status, want)
		}
	}
	s.pulls(t, image)
}
