package apply

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
)

func TestApplyWaves(t *testing.T) {
	var text strings.Builder
	for _, m := range []struct{ kind, name, annotations string }{
		{"ConfigMap", "plain", ""},
		{"ConfigMap", "late", `argocd.argoproj.io/sync-wave: "10"`},
		{"ConfigMap", "early", `argocd.argoproj.io/sync-wave: "-1"`},
		{"Namespace", "space", `argocd.argoproj.io/sync-wave: "3"`},
		{"Job", "migrate", `helm.sh/hook: "pre-install,pre-upgrade", helm.sh/hook-weight: "5"`},
		{"Secret", "migrate", `helm.sh/hook: pre-install, helm.sh/hook-weight: "-5"`},
		{"Job", "notify", `helm.sh/hook: post-install`},
		{"Job", "sync", `argocd.argoproj.io/hook: PreSync, argocd.argoproj.io/sync-wave: "6", helm.sh/hook: post-install`},
		{"ConfigMap", "heavy", `helm.sh/hook-weight: "7"`}, // no hook
	} {
		fmt.Fprintf(&text, "{apiVersion: v1, kind: %s, metadata: {name: %s, annotations: {%s}}}\n---\n", m.kind, m.name, m.annotations)
	}
	manifests, err := manifest.Source{Paths: []string{"-"}, Stdin: strings.NewReader(text.String())}.Read(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	parts, err := waves(manifests)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, part := range parts {
		var names []string
		for _, m := range part.manifests {
			names = append(names, m.String())
		}
		got = append(got, strings.Join(names, " "))
	}
	want := []string{"namespace/space", "secret/migrate", "job/migrate", "job/sync", "configmap/early", "configmap/plain configmap/heavy", "configmap/late", "job/notify"}
	if !slices.Equal(got, want) {
		t.Errorf("waves\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// Only what belongs to an installation is applied: tests would fail before it is ready, and other
// hooks take it away.
func TestHooksOfAnInstallation(t *testing.T) {
	for annotations, want := range map[string]string{
		"":                                      "",
		"helm.sh/hook: post-install":            "",
		`helm.sh/hook: "test, post-install"`:    "",
		"argocd.argoproj.io/hook: Sync":         "",
		"helm.sh/hook: test":                    "pod/a is skipped: Helm runs this hook on test, not on install",
		`helm.sh/hook: "pre-delete,test"`:       "on pre-delete, test, not",
		"argocd.argoproj.io/hook: Skip":         "Argo CD runs this hook on Skip, not",
		"argocd.argoproj.io/hook: SyncFail":     "on SyncFail",
		"argocd.argoproj.io/hook: PostDelete":   "on PostDelete",
		"helm.sh/hook-delete-policy: something": "",
	} {
		text := fmt.Sprintf("{apiVersion: v1, kind: Pod, metadata: {name: a, annotations: {%s}}}", annotations)
		manifests, err := manifest.Source{Paths: []string{"-"}, Stdin: strings.NewReader(text)}.Read(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		kept, skipped := withoutUnusedHooks(manifests)
		if len(kept)+len(skipped) != 1 || !strings.Contains(strings.Join(skipped, ""), want) || (want == "") != (len(kept) == 1) {
			t.Errorf("%s: kept %v, left out %q; want %q", annotations, kept, skipped, want)
		}
	}
}

// Hooks run anew each time, and need no name. Others would be there once more.
func TestNamed(t *testing.T) {
	read := func(annotations string) []manifest.Manifest {
		text := fmt.Sprintf("{apiVersion: v1, kind: Pod, metadata: {generateName: migrate-, annotations: {%s}}}", annotations)
		manifests, err := manifest.Source{Paths: []string{"-"}, Stdin: strings.NewReader(text)}.Read(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return manifests
	}
	got, err := nameHooks(read("argocd.argoproj.io/hook: PreSync"))
	if err != nil || len(got) != 1 || !strings.HasPrefix(got[0].Name, "migrate-") || len(got[0].Name) != len("migrate-12345") ||
		!strings.Contains(string(got[0].JSON), fmt.Sprintf(`"name":%q`, got[0].Name)) || strings.Contains(string(got[0].JSON), "generateName") {
		t.Errorf("%+v, %v", got, err)
	}
	if _, err := nameHooks(read("")); err == nil || !strings.Contains(err.Error(), "stdin:1: Pod migrate-* has no name, and apply does not support generateName: use kubectl create") {
		t.Errorf("no hook: %v", err)
	}
}
