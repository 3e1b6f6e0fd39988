//go:build long

package git_test

import (
	"fmt"
	"strings"
	"testing"
)

func TestOversizedCommitsDoNotStopTheRunner(t *testing.T) {
	s := sharedSource(t, "oversized")
	// Git sends one of these files as a delta of the other, which needs the most memory.
	largest := strings.Repeat("0123456789abcde\n", 4<<20)
	s.repository.Commit("first", files{"apps/good/all.yaml": configMap("good", "1"), "large/a": largest, "large/b": largest[1:]})
	s.add("--path=apps/*")
	expectSame := s.remember("pods")
	s.expectField("pods", ".items[*].status.containerStatuses[*].restartCount", "0")

	s.repository.Remove("large")
	s.repository.Commit("grow", files{"large/a": largest + "!"})
	s.syncFails("64 MiB")

	// These aliases expand to a billion values.
	aliases := "x-0: &a0 value\n"
	for i := range 9 {
		aliases += fmt.Sprintf("x-%d: &a%[1]d [%s]\n", i+1, strings.Repeat(fmt.Sprintf("*a%d,", i), 10))
	}
	s.repository.Remove("large")
	s.repository.Commit("expand", files{
		"apps/good/all.yaml":              configMap("good", "2"),
		"apps/manifest/all.yaml":          configMap("manifest", "1") + aliases,
		"apps/overlay/kustomization.yaml": "resources: [all.yaml]",
		"apps/overlay/all.yaml":           configMap("overlay", "1") + aliases,
		"apps/project/compose.yaml":       composeFile("web") + aliases,
	})
	s.syncFails("apps/manifest", "apps/overlay", "apps/project")
	s.expectField("configmap/good", ".data.value", "2")
	expectSame()
}
