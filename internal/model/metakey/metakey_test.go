package metakey_test

import (
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/model/metakey"
)

// private has the files whose names never reach the API: labels in containerd, and a key of a context.
var private = regexp.MustCompile(`^agent/runtime/containerd/|/webhook/reinvocation\.go$|^internal/model/metakey/|_test\.go$`)

func TestTheTableMatchesTheSource(t *testing.T) {
	literal, tree := regexp.MustCompile(`"((?:(?:[a-z]+\.)?muster\.io|muster-compose|muster-restore)/[\w-]*\w)"`), os.DirFS("../../..")
	used := map[string]string{}
	for _, dir := range []string{"agent", "cmd", "internal", "sdk", "services"} {
		err := fs.WalkDir(tree, dir, func(name string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(name, ".go") || private.MatchString(name) {
				return err
			}
			text, err := fs.ReadFile(tree, name)
			if !strings.Contains(string(text), "muster") {
				return err
			}
			for _, match := range literal.FindAllSubmatch(text, -1) {
				used[string(match[1])] = name
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	for name, file := range used {
		if !metakey.InDomain(name) {
			t.Errorf("%s spells out %s: use a constant of package metakey", file, name)
		} else if !slices.ContainsFunc(metakey.Keys(), func(k metakey.Key) bool { return k.Name == name }) {
			t.Errorf("%s uses %s: add it to the table", file, name)
		}
	}
	for _, key := range metakey.Keys() {
		if used[key.Name] == "" && metakey.InDomain(key.Name) && !strings.HasPrefix(key.Name, "muster.io/health-check-") {
			t.Errorf("no code uses %s", key.Name)
		}
	}
}

func TestEveryKeyIsAcceptedOnlyInItsPlace(t *testing.T) {
	for _, key := range metakey.Keys() {
		if (key.Form != metakey.Annotation && key.Form != metakey.Label) || key.On == nil || !metakey.InDomain(key.Name) {
			continue
		}
		for _, kind := range key.On {
			at := metakey.Place{Kind: kind, Annotations: map[string]string{key.Requires: "true"}}
			if warning := metakey.Check(key.Name, key.Form, at, nil); warning != "" {
				t.Errorf("on a %s: %s", kind, warning)
			}
			if warning := metakey.Check(strings.ToUpper(key.Name), key.Form, at, nil); warning == "" || (!key.Internal && !strings.HasSuffix(warning, key.Name+"?")) {
				t.Errorf("%s in upper case: %q", key.Name, warning)
			}
		}
		if warning := metakey.Check(key.Name, key.Form, metakey.Place{Kind: "LimitRange"}, nil); !strings.Contains(warning, key.Kinds()[0]) {
			t.Errorf("%s on a LimitRange: %q", key.Name, warning)
		}
	}
}

func TestTypoInTheDomain(t *testing.T) {
	for name, warns := range map[string]bool{
		"mustre.io/rollout": true, "mster.io/rollout": true, "nuster.io/rollout": true, "musster.io/rollout": true,
		"cluster.io/rollout": false, "master.io/owner": false, "k8s.io/rollout": false,
	} {
		warning := metakey.Check(name, metakey.Annotation, metakey.Place{Kind: "Deployment.apps"}, nil)
		if (warning != "") != warns || (warns && !strings.HasSuffix(warning, "did you mean muster.io/rollout?")) {
			t.Errorf("%s: %q", name, warning)
		}
	}
}
