package images

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/update"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workstation"
	"github.com/musterhq/muster/cmd/muster/internal/client/image"
)

func TestDeniedTagIsNotResolvedInAnotherRegistry(t *testing.T) {
	builtIn := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }))
	defer builtIn.Close()
	public := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("the image's registry got a request for %s", r.URL)
	}))
	defer public.Close()
	s := &Provider{Update: &update.Update{Local: &workstation.Machine{}}, targets: []image.Target{{URL: builtIn.URL, Client: builtIn.Client()}}}
	if digest, err := s.resolve(t.Context(), strings.TrimPrefix(public.URL, "http://")+"/shop/web:1"); !errors.Is(err, image.ErrDenied) {
		t.Errorf("got %q, %v", digest, err)
	}
}
