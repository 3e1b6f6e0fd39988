package imageregistry_test

import (
	"net/http"
	"testing"

	"github.com/musterhq/muster/internal/security/access"
)

func TestReplicateCompletesTheOtherServers(t *testing.T) {
	first := start(t, t.TempDir())
	image := first.load(t)
	second := start(t, t.TempDir(), first)
	third := start(t, t.TempDir(), first, second)
	for _, user := range []access.User{node, tenant} {
		if code, body := third.do(t, user, http.MethodPost, "/v2/_replicate", nil); code != http.StatusForbidden {
			t.Errorf("%s got %d %s", user.Name, code, body)
		}
	}
	if code, body := third.do(t, admin, http.MethodPost, "/v2/_replicate", nil); code != http.StatusNoContent {
		t.Fatalf("got %d %s", code, body)
	}
	first.Close()
	second.pulls(t, image)
}

func TestReplicateReportsAMissingImage(t *testing.T) {
	first := start(t, t.TempDir())
	first.load(t)
	second := start(t, t.TempDir(), first)
	first.Close()
	if code, body := second.do(t, admin, http.MethodPost, "/v2/_replicate", nil); code != http.StatusConflict {
		t.Errorf("got %d %s", code, body)
	}
}
