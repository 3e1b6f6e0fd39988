package diagnosis_test

import (
	"strings"
	"testing"

	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
)

func TestWakeAfterACrashIsNoCrashLoop(t *testing.T) {
	for woke, want := range map[string]list{"@2s": nil, "@10m": {"FAILING CrashLoop"}} {
		condition := `conditions: [{type: muster.io/Sleeping, status: "False", reason: Awake, lastTransitionTime: ` + woke + `}, `
		status := strings.Replace(restarted("@3s", "exitCode: 1"), "conditions: [", condition, 1)
		expect(t, new(diagnosis.Finder).Find(parse(t, pod("web-1", "", onNode, status)), nil, now), want...)
	}
}
