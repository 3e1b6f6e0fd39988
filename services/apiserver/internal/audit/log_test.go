package audit_test

import (
	"log/slog"
	"path/filepath"
	"testing"

	"github.com/musterhq/muster/internal/process/badflag"
	"github.com/musterhq/muster/services/apiserver/internal/audit"
)

func TestErrorsOfOpenNameTheirFlag(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "missing")
	for _, test := range []struct {
		config audit.Config
		flag   string
	}{
		{audit.Config{Path: "-"}, "audit-log-path"},
		{audit.Config{PolicyFile: missing}, "audit-policy-file"},
		{audit.Config{PolicyFile: missing, Path: "-"}, "audit-policy-file"},
	} {
		if _, err := audit.Open(test.config, nil, slog.Default()); !badflag.Is(err, test.flag) {
			t.Errorf("%+v: the error is not about %s: %v", test.config, test.flag, err)
		}
	}
}
