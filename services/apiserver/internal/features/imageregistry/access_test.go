package imageregistry_test

import (
	"net/http"
	"testing"

	"github.com/musterhq/muster/internal/security/access"
)

// tenant may use only the paths below tenantImages.
var tenant = access.User{Name: "system:serviceaccount:shop:muster-git-shop", Groups: []string{"system:authenticated"}}

const tenantImages = "/v2/muster.internal/shop/"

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
