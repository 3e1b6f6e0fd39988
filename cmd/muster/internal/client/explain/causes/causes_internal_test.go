package causes

import (
	"testing"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/routecheck"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/sdk/sdktest"
)

func TestServerWithoutProblemsAddsNothing(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		var list List
		list.AddCause(routecheck.Route{Kind: "Ingress", Name: "site"}.MissingService("web"))
		list.AddReported(t.Context(), sdktest.New(t).Client(t), "Ingress", "shop", "site") // It has no ViewService.
		if len(list.Causes) != 1 || len(list.Reported) != 0 {
			t.Errorf("causes %v, reported %v; want only the command's own cause", list.Causes, list.Reported)
		}
	})
}

func TestSuspicionDoesNotHideAFailure(t *testing.T) {
	cause := func(code finding.Code, severity finding.Severity) *routecheck.Cause {
		return &routecheck.Cause{Code: code, Severity: severity}
	}
	suspected := []*routecheck.Cause{cause(finding.WrongPort, finding.Degraded)}
	for reported, want := range map[*routecheck.Cause]bool{
		cause(finding.WrongPort, finding.Degraded): true,
		cause(finding.WrongPort, finding.Failing):  false,
		cause(finding.CrashLoop, finding.Degraded): false,
	} {
		if got := covers(suspected, reported); got != want {
			t.Errorf("%+v: covered is %t, want %t", reported.Finding, got, want)
		}
	}
}
