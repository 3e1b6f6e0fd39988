package translate_test

import (
	"fmt"
	"net/http"
	"runtime"
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/offline"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/translate"
)

// What is served is tested on the wire, in integration/ingress.

// cluster has Ingresses with a path each, spread over some hosts.
func cluster(t testing.TB, ingresses, hosts int) *offline.Cluster {
	c := offline.New()
	add := func(format string, args ...any) {
		if _, err := c.Add(fmt.Appendf(nil, format, args...), "default"); err != nil {
			t.Fatal(err)
		}
	}
	add(`{"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web"}, "spec": {"ports": [{"name": "http", "port": 80}]}}`)
	for i := range ingresses {
		add(`{"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": {"name": "ingress-%d"}, "spec": {"tls": [{}], "rules": [{"host": "h%d.test",
			"http": {"paths": [{"path": "/path-%[1]d", "backend": {"service": {"name": "web", "port": {"number": 80}}}}]}}]}}`, i, i%hosts)
	}
	return c
}

func TestHostThatIsTooLargeIsClosed(t *testing.T) {
	for paths, closed := range map[int]bool{2000: false, 4000: true} {
		shard, findings := translate.Host("h0.test", "", cluster(t, paths, 1))
		if _, err := shard.Secret("a", "b"); err != nil {
			t.Errorf("%d paths: %v", paths, err)
		}
		reported := strings.Contains(findings[len(findings)-1].Message, "spread the paths")
		if status := shard.VirtualHosts[1].Routes[0].Status; (status == http.StatusServiceUnavailable) != closed || reported != closed {
			t.Errorf("%d paths: the status is %d, told is %v", paths, status, reported)
		}
	}
}

func TestWhatRoutesShareIsNotWrittenOutForEach(t *testing.T) {
	c := cluster(t, 0, 1)
	paths := make([]string, 500)
	for i := range paths {
		paths[i] = fmt.Sprintf(`{"path": "/%d", "backend": {"service": {"name": "web", "port": {"number": 80}}}}`, i)
	}
	if _, err := c.Add(fmt.Appendf(nil, `{"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": {"name": "a",
		"annotations": {"nginx.ingress.kubernetes.io/upstream-hash-by": %q}}, "spec": {"rules": [{"host": "a.test", "http": {"paths": [%s]}}]}}`,
		strings.Repeat("x", 200_000), strings.Join(paths, ",")), "default"); err != nil {
		t.Fatal(err)
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	shard, _ := translate.Host("a.test", "", c)
	runtime.ReadMemStats(&after)
	if took := after.TotalAlloc - before.TotalAlloc; took > 50<<20 || shard.VirtualHosts[0].Routes[0].Status != http.StatusServiceUnavailable {
		t.Errorf("took %d bytes, and the status is %d", took, shard.VirtualHosts[0].Routes[0].Status)
	}
}

func TestAnnotationsOfAServiceAreNotSortedForEachRoute(t *testing.T) {
	const annotationCount, hostCount, pathCount = 10_000, 100, 2
	annotations := []string{`"` + ingressconfig.CheckPrefix + `path": "/healthz"`}
	for i := range annotationCount {
		annotations = append(annotations, fmt.Sprintf(`"example.com/%d": ""`, i))
	}
	paths := make([]string, pathCount)
	for i := range paths {
		paths[i] = fmt.Sprintf(`{"path": "/%d", "backend": {"service": {"name": "web", "port": {"number": 80}}}}`, i)
	}
	rules := make([]string, hostCount)
	for i := range rules {
		rules[i] = fmt.Sprintf(`{"host": "h%d.test", "http": {"paths": [%s]}}`, i, strings.Join(paths, ","))
	}
	c := offline.New()
	for _, manifest := range []string{
		`{"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web", "annotations": {` + strings.Join(annotations, ",") + `}},
			"spec": {"ports": [{"port": 80}]}}`,
		`{"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": {"name": "a"},
			"spec": {"rules": [` + strings.Join(rules, ",") + `]}}`,
	} {
		if _, err := c.Add([]byte(manifest), "default"); err != nil {
			t.Fatal(err)
		}
	}

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	shards, _ := c.Translate()
	runtime.ReadMemStats(&after)

	// Sorting the annotations' keys once for each host would allocate at least this much.
	const quadratic = annotationCount * hostCount * 16
	if allocated := after.TotalAlloc - before.TotalAlloc; allocated >= quadratic {
		t.Errorf("the translation allocated %d bytes, want less than %d", allocated, quadratic)
	}
	for _, route := range shards["h0.test"].VirtualHosts[0].Routes[:pathCount] {
		if check := route.Backends[0].Check; check == nil || check.Path != "/healthz" {
			t.Fatalf("a route has the health check %+v, want one of /healthz", check)
		}
	}
}

func TestWhatOneIngressCostsIsBounded(t *testing.T) {
	for _, test := range []struct {
		hosts, bytes, shards int
		reported             string
	}{{250, 1, 250, ""}, {510, 1, 500, "TooManyHosts"}, {10, 100_000, 10, ""}, {100, 100_000, 100, "HostTooLarge"}} {
		c, rules := cluster(t, 0, 1), make([]string, test.hosts)
		for i := range rules {
			rules[i] = fmt.Sprintf(`{"host": "h%d.test", "http": {"paths": [{"path": "/%s", "backend": {"service": {"name": "web", "port": {"number": 80}}}}]}}`,
				i, strings.Repeat("x", test.bytes))
		}
		if _, err := c.Add(fmt.Appendf(nil, `{"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "spec": {"rules": [%s]}}`, strings.Join(rules, ",")), "default"); err != nil {
			t.Fatal(err)
		}
		shards, findings := c.Translate()
		reported := ""
		for _, f := range findings {
			reported = f.Reason
		}
		if len(shards) != test.shards || reported != test.reported {
			t.Errorf("%+v: %d pieces, and told is %q", test, len(shards), reported)
		}
	}
}

func TestExcessHostCannotBypassAccessRules(t *testing.T) {
	const guard = `"nginx.ingress.kubernetes.io/allowlist-source-range": "10.0.0.0/8"`
	for _, test := range []struct {
		annotation, namespace, host string
		closed                      bool
	}{
		{guard, "a", "h500.test", true}, {guard, "a", "*.test", true}, {guard, "a", "", true},
		{`"nginx.ingress.kubernetes.io/auth-tls-secret": "ca"`, "a", "h500.test", true},
		{guard, "a", "other.test", false}, {guard, "b", "*.test", false}, {"", "a", "h500.test", false},
	} {
		c, rules := offline.New(), make([]string, 501)
		for i := range rules {
			rules[i] = fmt.Sprintf(`{"host": "h%d.test"}`, i)
		}
		add := func(namespace, name, annotation, rules string) {
			if _, err := c.Add(fmt.Appendf(nil, `{"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": {"name": %q, "annotations": {%s}},
				"spec": {"defaultBackend": {"service": {"name": "web"}}, "rules": [%s]}}`, name, annotation, rules), namespace); err != nil {
				t.Fatal(err)
			}
		}
		add("a", "large", test.annotation, strings.Join(rules, ","))
		add(test.namespace, "open", `"nginx.ingress.kubernetes.io/server-alias": "alias.example"`, fmt.Sprintf(`{"host": %q}`, test.host))
		for _, host := range []string{test.host, "alias.example"} {
			shard, _ := translate.Host(host, "", c)
			if route := shard.VirtualHosts[0].Routes[0]; (route.Status == http.StatusServiceUnavailable) != test.closed {
				t.Errorf("%+v: the route of %q is %+v", test, host, route)
			}
		}
	}
}

func TestANameThatIsNotServedStaysWithItsNamespace(t *testing.T) {
	names := func(format string, n int) string {
		all := make([]string, n)
		for i := range all {
			all[i] = fmt.Sprintf(format, i)
		}
		return strings.Join(all, ",")
	}
	for _, test := range []struct {
		hosts                int
		aliases, host, owner string
		closed               bool
	}{
		{251, "", "h249.test", "a", false}, {251, "", "h250.test", "a", true}, {501, "", "h500.test", "b", false}, {250, "x.test", "x.test", "a", true},
		{1, names("x%d.test", 101), "x100.test", "a", true}, {1, names("x%d.test", 201), "x200.test", "b", false}, {1, "not a name, X.test", "x.test", "a", true},
	} {
		c := offline.New()
		for _, ing := range [][3]string{{"a", test.aliases, names(`{"host": "h%d.test"}`, test.hosts)}, {"b", "", fmt.Sprintf(`{"host": %q}`, test.host)}} {
			if _, err := c.Add(fmt.Appendf(nil, `{"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": {"annotations": {"nginx.ingress.kubernetes.io/server-alias": %q}},
				"spec": {"defaultBackend": {"service": {"name": "web"}}, "rules": [%s]}}`, ing[1], ing[2]), ing[0]); err != nil {
				t.Fatal(err)
			}
		}
		shard, _ := translate.Host(test.host, "a", c)
		if status := shard.VirtualHosts[0].Routes[0].Status; shard.Owner != test.owner || (status == http.StatusServiceUnavailable) != test.closed {
			t.Errorf("%s of %d hosts belongs to %s, and has the status %d", test.host, test.hosts, shard.Owner, status)
		}
	}
}

// withAnnotation translates an Ingress of one path, whose Secret is missing and whose Service asks for checks.
func withAnnotation(t *testing.T, annotation, path, service string) (*ingressconfig.Shard, string) {
	c := offline.New()
	for _, text := range []string{
		`{"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web", "annotations": {"muster.io/health-check-path": "/"}}, "spec": {` + service + `, "ports": [{"port": 80}]}}`,
		fmt.Sprintf(`{"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": {"annotations": {"nginx.ingress.kubernetes.io/%s": "true"}},
			"spec": {"tls": [{"secretName": "none"}], "rules": [{"host": "a.test", "http": {"paths": [{"path": %q, "backend": {"service": {"name": "web", "port": {"number": 80}}}}]}}]}}`, annotation, path),
	} {
		if _, err := c.Add([]byte(text), "default"); err != nil {
			t.Fatal(err)
		}
	}
	shard, findings := translate.Host("a.test", "", c)
	var reasons []string
	for _, f := range findings {
		reasons = append(reasons, f.Reason)
	}
	return shard, strings.Join(reasons, " ")
}

func TestAClusterIPGetsNoHealthCheck(t *testing.T) {
	for service, checked := range map[string]bool{
		`"clusterIP": "10.0.0.1"`: false, `"clusterIP": "None"`: true, `"type": "ExternalName", "externalName": "b.test"`: true,
	} {
		shard, reported := withAnnotation(t, "service-upstream", "/", service)
		if check := shard.VirtualHosts[1].Routes[0].Backends[0].Check; (check != nil) != checked || strings.Contains(reported, "InvalidHealthCheck") == checked {
			t.Errorf("with %s the check is %v, and told is %q", service, check, reported)
		}
	}
}

func TestWhatIsPassedThroughNeedsNoCertificate(t *testing.T) {
	for path, want := range map[string]string{"/": "", "/part": "InvalidAnnotation InvalidCertificate NoCertificate"} {
		if _, reported := withAnnotation(t, "ssl-passthrough", path, `"clusterIP": "10.0.0.1"`); reported != want {
			t.Errorf("with the path %s told is %q; want %q", path, reported, want)
		}
	}
}

func BenchmarkHost(b *testing.B) {
	for _, n := range []int{1, 5000} {
		c := cluster(b, n, n)
		b.Run(fmt.Sprint("among ", n), func(b *testing.B) {
			for b.Loop() {
				translate.Host("h0.test", "", c)
			}
		})
	}
}
