package audit_test

import (
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/runtime/schema"
	auditv1 "k8s.io/apiserver/pkg/apis/audit/v1"

	"github.com/musterhq/muster/services/apiserver/internal/audit"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

func TestGitCredentialsAreNeverLogged(t *testing.T) {
	policy := &auditv1.Policy{Rules: []auditv1.PolicyRule{{Level: auditv1.LevelRequestResponse}}}
	const object = `{"metadata":{"name":"muster-git-site"},"data":{"token":"hunter2"}}`
	const patch = `{"data":{"token":"hunter2"}}`
	for _, tc := range []struct {
		resource, name, body string
		logged               bool
	}{
		{"secrets", "", object, false},
		{"secrets", "", `{"items":[` + object + `]}`, false},
		{"secrets", "muster-git-site", patch, false},
		{"secrets", "db", patch, true},
		{"configmaps", "muster-git-site", object, true},
	} {
		var out strings.Builder
		log := audit.New(policy, &out, auth.NewAuthorizer(state.New()), slog.New(slog.DiscardHandler))
		entry := log.Begin(audit.Call{Resource: schema.GroupResource{Resource: tc.resource}, Name: tc.name})
		entry.Request([]byte(tc.body))
		entry.Completed(http.StatusOK, nil, []byte(tc.body))
		if !strings.Contains(out.String(), "ResponseComplete") || strings.Contains(out.String(), "hunter2") != tc.logged {
			t.Errorf("%+v: %s", tc, out.String())
		}
	}
}
