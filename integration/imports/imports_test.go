// Package imports_test enforces the import rules in ARCHITECTURE.md.
package imports_test

import (
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const module = "github.com/musterhq/muster/"

// rule forbids the files below `in` to import the packages below any of `deny`, except those below any of `allow`.
// Files whose path in the repository matches `exempt` may import anything.
type rule struct {
	in          string
	deny, allow []string
	exempt      *regexp.Regexp
	why         string
}

// ours returns the import paths of directories in the repository.
func ours(dirs ...string) (paths []string) {
	for _, dir := range dirs {
		paths = append(paths, module+dir)
	}
	return paths
}

func serviceRule(dir string) rule {
	return rule{in: dir, deny: ours("services"), allow: ours(dir), why: "services communicate through the API, and do not import each other"}
}

// commandLayers are the directories of cmd/muster/internal, from the top. A directory imports only itself and lower layers.
var commandLayers = [][]string{
	{"docgen", "listflags"},
	{"cli"},
	{"dev", "machine", "testcluster"},
	{"host"},
	{"daemon"},
	{"application", "identity"},
	{"client", "reexec", "worker"},
}

const commands = "cmd/muster/internal/"

func layerRules() (all []rule) {
	var lower []string
	for _, layer := range slices.Backward(commandLayers) {
		below := slices.Clone(lower)
		for _, dir := range layer {
			own := module + commands + dir
			all = append(all, rule{
				in: commands + dir, deny: ours(commands), allow: append([]string{own}, below...),
				why: "a directory of the binary imports only lower layers",
			})
			lower = append(lower, own)
		}
	}
	return all
}

func TestEveryCommandDirectoryHasALayer(t *testing.T) {
	entries, err := os.ReadDir("../../" + commands)
	if err != nil {
		t.Fatal(err)
	}
	for _, entry := range entries {
		if entry.IsDir() && !slices.Contains(slices.Concat(commandLayers...), entry.Name()) {
			t.Errorf("%s%s has no layer: move it into a group, or add it to commandLayers", commands, entry.Name())
		}
	}
}

var rules = slices.Concat(componentRules, layerRules())

var componentRules = []rule{
	{in: "proto", deny: ours(""), allow: ours("proto"), why: "the gRPC contracts depend on no other part of Muster"},
	{
		in: "sdk", deny: ours(""),
		allow: ours("sdk", "proto", "internal/model/level", "internal/transport/rtt", "internal/process/tick", "internal/process/fair", "internal/process/wait",
			"internal/process/jitter"),
		why: "the SDK must not add Muster's components to its users' dependencies",
	},
	{in: "internal/model/level", deny: ours(""), why: "the SDK's fake cluster imports this package"},
	{in: "internal", deny: ours("services", "agent", "cmd", "sdk"), why: "shared packages do not import their consumers"},
	{in: "agent", deny: ours("services", "cmd"), why: "the agent calls the services only through their gRPC contracts"},
	{in: "agent/runtime", deny: ours("agent/pod", "sdk"), why: "the container runtime depends on neither the pod workers nor the API"},
	{in: "services", deny: ours("agent", "cmd"), why: "the services call the agent only through its gRPC contract"},
	serviceRule("services/apiserver"),
	serviceRule("services/scheduler"),
	serviceRule("services/controllermanager"),
	serviceRule("services/ingress"),
	{
		in: "services/apiserver", deny: ours("services/apiserver/internal/features"),
		exempt: regexp.MustCompile(`^services/apiserver/(internal/features/|features\w*\.go$)`),
		why:    "the Kubernetes API server does not depend on the features that are built on it: wire them in features*.go",
	},
	{
		in: "services/controllermanager", deny: ours("services/controllermanager/features"),
		exempt: regexp.MustCompile(`^services/controllermanager/(features/|\w+\.go$)`),
		why:    "Kubernetes' controllers do not depend on Muster's additional controllers: wire them in the top package",
	},
	{
		in: "services/apiserver/internal/store/state", deny: []string{"github.com/hashicorp/raft", "google.golang.org/grpc", "log", "os", "net"},
		why: "the state machine is deterministic, and does no I/O",
	},
	{in: "services/apiserver/internal/objects", deny: []string{"k8s.io/api"}, why: "the API semantics are independent of any kind"},
	{
		in: "services/scheduler/core", deny: append(ours("sdk", "proto"), "google.golang.org/grpc", "sync", "log", "os", "net"),
		why: "scheduling decisions are pure: no API client, locking or I/O",
	},
	{
		in: "services/ingress/proxy", deny: append(ours("sdk", "proto"), "k8s.io/client-go"),
		why: "the ingress proxy is exposed to the internet, so it has no API client",
	},
	{
		in: "services/relay", deny: ours("services", "sdk", "proto"), allow: ours("services/relay"),
		why: "the relay is exposed to the internet, so it has no API client",
	},
}

func TestImports(t *testing.T) {
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	seen := map[string]int{}
	err = filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && (strings.HasPrefix(d.Name(), ".") || d.Name() == "build" || d.Name() == "bin") {
			return filepath.SkipDir
		}
		if strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go") {
			check(t, root, path, seen)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range rules {
		if seen[r.in] == 0 {
			t.Errorf("the rule about %s matched no file: was it moved?", r.in)
		}
	}
}

func check(t *testing.T, root, path string, seen map[string]int) {
	rel, err := filepath.Rel(root, path)
	if err != nil {
		t.Fatal(err)
	}
	rel = filepath.ToSlash(rel)
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ImportsOnly)
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range rules {
		if !r.appliesTo(rel) {
			continue
		}
		seen[r.in]++
		for _, spec := range file.Imports {
			imported, _ := strconv.Unquote(spec.Path.Value)
			if r.forbids(imported) {
				t.Errorf("%s imports %s: %s", rel, imported, r.why)
			}
		}
	}
}

func (r rule) appliesTo(file string) bool {
	return below(file, r.in) && (r.exempt == nil || !r.exempt.MatchString(file))
}

func (r rule) forbids(imported string) bool {
	return matches(imported, r.deny) && !matches(imported, r.allow)
}

func TestRulesRejectViolations(t *testing.T) {
	for _, test := range []struct {
		file, imported string
		rejected       bool
	}{
		{commands + "client/image/a.go", module + commands + "application/apply", true},
		{commands + "application/apply/a.go", module + commands + "client/image", false},
		{commands + "application/apply/a.go", module + commands + "identity/datadir", true},
		{commands + "application/apply/a.go", module + commands + "cli/cmdline", true},
		{commands + "daemon/node/a.go", module + commands + "host/firewall", true},
		{"sdk/a.go", module + "internal/linux/durable", true},
		{"sdk/a.go", module + "internal/process/wait", false},
		{"internal/model/a.go", module + "sdk", true},
		{"agent/pod/a.go", module + "services/scheduler", true},
		{"services/scheduler/a.go", module + "services/ingress/route", true},
		{"services/scheduler/a.go", module + "services/scheduler/core", false},
		{"services/scheduler/core/a.go", "net/http", true},
		{"services/apiserver/server.go", module + "services/apiserver/internal/features/recovery/undo", true},
		{"services/apiserver/features.go", module + "services/apiserver/internal/features/recovery/undo", false},
		{"services/controllermanager/job/a.go", module + "services/controllermanager/features/ingress", true},
		{"services/controllermanager/a.go", module + "services/controllermanager/features/ingress", false},
		{"services/apiserver/internal/objects/a.go", "k8s.io/api/core/v1", true},
		{"services/apiserver/internal/objects/a.go", "k8s.io/apimachinery/pkg/runtime", false},
	} {
		rejects := func(r rule) bool { return r.appliesTo(test.file) && r.forbids(test.imported) }
		if got := slices.ContainsFunc(rules, rejects); got != test.rejected {
			t.Errorf("%s imports %s: rejected is %t, want %t", test.file, test.imported, got, test.rejected)
		}
	}
}

func matches(path string, prefixes []string) bool {
	for _, p := range prefixes {
		if below(path, p) {
			return true
		}
	}
	return false
}

// below reports whether path is dir or within it.
func below(path, dir string) bool {
	dir = strings.TrimSuffix(dir, "/")
	return path == dir || strings.HasPrefix(path, dir+"/")
}
