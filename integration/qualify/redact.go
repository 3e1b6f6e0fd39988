package qualify

import (
	"cmp"
	"context"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/musterhq/muster/integration/framework/harness"
)

// urlAuthority matches a URL's credentials and port, and its host as the first group.
var urlAuthority = regexp.MustCompile(`https?://(?:[^/\s@]*@)?([\w.-]+)(?::\d+)?`)

// privateNames returns a replacer for this machine's directories, and for the proxies and registries that its
// environment names.
func (c Checkout) privateNames(ctx context.Context) *strings.Replacer {
	names := map[string]string{string(c): ".", os.TempDir() + "/": "$TMPDIR/", os.Getenv("HOME") + "/": "$HOME/"}
	settings, _ := harness.Output(ctx, "go", "env", "GOMODCACHE", "GOPROXY") // The environment is the fallback.
	cache, proxies, _ := strings.Cut(settings, "\n")
	names[cache+"/"] = "$GOMODCACHE/"
	for _, match := range urlAuthority.FindAllStringSubmatch(strings.Join(append(os.Environ(), proxies), "\n"), -1) {
		names[match[0]] = "https://REGISTRY"
		if strings.Contains(match[1], ".") { // A host without a domain could be any word.
			names[match[1]] = "REGISTRY"
		}
	}
	delete(names, "/")
	delete(names, "//")
	var pairs []string
	// One name can begin with another, and the replacer prefers the earlier pair.
	for _, name := range slices.SortedFunc(maps.Keys(names), func(a, b string) int { return cmp.Compare(len(b), len(a)) }) {
		pairs = append(pairs, name, names[name])
	}
	return strings.NewReplacer(pairs...)
}

// redact removes private names from the messages, because the record is published.
func (r *Result) redact(private *strings.Replacer) {
	r.Error = private.Replace(r.Error)
	r.Failed, r.Skipped = r.Failed.redacted(private), r.Skipped.redacted(private)
}

func (c Cases) redacted(private *strings.Replacer) Cases {
	redacted := Cases{}
	for _, reason := range slices.Sorted(maps.Keys(c)) {
		for _, name := range c[reason] {
			redacted.add(private.Replace(reason), name)
		}
	}
	return redacted
}
