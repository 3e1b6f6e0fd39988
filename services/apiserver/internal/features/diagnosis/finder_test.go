package diagnosis_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	corev1 "k8s.io/api/core/v1"

	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
)

func TestPermissions(t *testing.T) {
	other := `v1 Pod bank/p status: {phase: Failed}`
	claim := "v1 PersistentVolumeClaim shop/data spec: {storageClassName: fast}, status: {phase: Pending}"
	for name, c := range map[string]struct {
		only, namespace       string
		denied, objects, want list
	}{
		"other namespaces and nodes are hidden": {only: "shop", objects: list{other, node("n2", nodeDown), claim}},
		"a node is known from its pods": {only: "shop", objects: list{node("n1", nodeDown), pod("web-1", "", onNode, lost)},
			want: list{"FAILING NodeNotReady deployments.apps/web [Pod/web-1] | Node n1 is not ready"}},
		"a StorageClass is known from events": {only: "shop", want: list{"DEGRADED MissingStorageClass"},
			objects: list{claim, event("PersistentVolumeClaim", "data", "ProvisioningFailed", `storageclass.storage.k8s.io "fast" not found`)}},
		"without events": {denied: list{"events"}, want: list{"FAILING NotReady … fails its readiness probe. |"},
			objects: list{pod("web-1", "", onNode, unready("@5m")), event("Pod", "web-1", "Unhealthy", "Readiness probe failed: x")}},
		"without Services": {denied: list{"services"}, objects: list{ingress("web", 80)}},
		"without pods":     {denied: list{"pods"}, objects: list{ingress("web", 80), service("web", "app: web")}},
		"without Secrets":  {denied: list{"secrets", "services"}, objects: list{ingress("web", 80), tlsSecret(t, -time.Hour)}},
		"a namespace has only the nodes that affect it": {namespace: "shop", want: list{"FAILING NodeNotReady nodes/n1"},
			objects: list{other, node("n1", nodeDown), node("n2", nodeDown), pod("web-1", "", onNode, lost)}},
	} {
		t.Run(name, func(t *testing.T) {
			source := parse(t, c.objects...)
			source.only, source.denied = c.only, c.denied
			expect(t, (&diagnosis.Finder{Namespace: c.namespace}).Find(source, nil, now), c.want...)
		})
	}
}

func tlsSecret(t *testing.T, left time.Duration) string {
	t.Helper()
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{NotBefore: now.Add(left - 90*24*time.Hour), NotAfter: now.Add(left)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	return "v1 Secret shop/tls data: {tls.crt: " + base64.StdEncoding.EncodeToString(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})) + "}"
}

func TestCertificatesOfRoutes(t *testing.T) {
	with := func(left time.Duration) list { return list{ingress("web", 80), service("web", ""), tlsSecret(t, left)} }
	rules{
		"valid":         {with(20 * 24 * time.Hour), nil},
		"expiring":      {with(24 * time.Hour), list{"DEGRADED CertificateExpiring secrets/tls [Ingress/site] … after 2030-01-11 12:00 UTC."}},
		"not yet valid": {with(91 * 24 * time.Hour), list{"FAILING CertificateInvalid … is not valid before 2030-01-11"}},
		"expired":       {with(-time.Hour), list{"FAILING CertificateExpiring"}},
	}.run(t)
}

func TestControlPlane(t *testing.T) {
	raft := func(third string) string {
		const healthy = `"voter": true, "state": "MEMBER_STATE_HEALTHY"`
		return `"raft": {"members": [{"leader": true, ` + healthy + `}, {` + healthy + `}, {"id": "n1", "voter": true, ` + third + `}]}`
	}
	const unreachable = `"state": "MEMBER_STATE_UNREACHABLE", "lastContact": `
	leaderless := func(second string) string {
		return `"server": "a", "raft": {"members": [{"id": "a", "voter": true, "state": "MEMBER_STATE_LEADERLESS", "lastContact": "2s"},
			{"id": "b", "voter": true, "state": ` + second + `}, {"id": "c", "voter": true, "leader": true, "state": "MEMBER_STATE_UNREACHABLE"}]}`
	}
	for name, c := range map[string]struct {
		state         string
		objects, want list
	}{
		"healthy":     {state: raft(`"state": "MEMBER_STATE_CATCHING_UP"`) + `, "upgrade": {"phase": "Running"}, "certificates": [{"notAfter": "2031-01-01T00:00:00Z"}]`},
		"restarting":  {state: raft(unreachable + `"3s"`)},
		"unreachable": {state: raft(unreachable + `"60s"`), want: list{"DEGRADED ServerUnreachable … 2 of 3 voting servers are available"}},
		"election":    {state: leaderless(`"MEMBER_STATE_LEADERLESS", "lastContact": "2s"`)},
		"only server": {state: `"raft": {"members": [{"id": "a", "voter": true, "state": "MEMBER_STATE_LEADERLESS"}]}`},
		"no quorum":   {state: leaderless(`"MEMBER_STATE_UNREACHABLE"`), want: list{"FAILING QuorumLost … Server a cannot reach b and c, and a quorum is 2 of 3"}},
		"also a node": {state: raft(unreachable + `"60s"`), objects: list{node("n1", nodeDown)}, want: list{"FAILING NodeNotReady … also a server"}},
		"disk failed": {state: raft(`"state": "MEMBER_STATE_DISK_FAILED"`), want: list{"FAILING DiskFailed"}},
		"disk full":   {state: raft(`"state": "MEMBER_STATE_DISK_FULL"`), want: list{"FAILING ServerDiskFull"}},
		"backups":     {state: `"backups": {"places": [{"name": "s3://b", "problem": "access denied"}]}`, want: list{"DEGRADED BackupFailing … Access denied."}},
		"certificate": {state: `"certificates": [{"name": "Cluster CA", "notAfter": "2030-01-20T00:00:00Z"}]`, want: list{"DEGRADED CertificateExpiring … expires soon"}},
		"upgrade":     {state: `"upgrade": {"version": "v2", "phase": "Stopped", "message": "n1 failed"}`, want: list{"DEGRADED UpgradePaused … n1 failed."}},
	} {
		t.Run(name, func(t *testing.T) {
			state := &viewv1.GetControlPlaneResponse{}
			if err := protojson.Unmarshal([]byte("{"+c.state+"}"), state); err != nil {
				t.Fatal(err)
			}
			expect(t, new(diagnosis.Finder).Find(parse(t, c.objects...), state, now), c.want...)
		})
	}
}

func TestServerInItsGracePeriodIsNotReportedAsHealthy(t *testing.T) {
	const (
		leader   = `{"id": "a", "voter": true, "leader": true, "state": "MEMBER_STATE_HEALTHY"}`
		follower = `{"id": "a", "voter": true, "state": "MEMBER_STATE_HEALTHY"}`
		second   = `{"id": "b", "voter": true, "state": "MEMBER_STATE_HEALTHY"}`
		healthy  = `{"id": "c", "voter": true, "state": "MEMBER_STATE_HEALTHY"}`
		silent   = `{"id": "c", "voter": true, "state": "MEMBER_STATE_UNREACHABLE", "lastContact": "3s"}`
		gap      = "Server c has no contact with the leader, and may be restarting."
	)
	for name, c := range map[string]struct{ first, third, want string }{
		"healthy":            {leader, healthy, ""},
		"during an election": {follower, silent, gap},
		"after an election":  {leader, silent, gap},
	} {
		t.Run(name, func(t *testing.T) {
			state := &viewv1.GetControlPlaneResponse{}
			members := c.first + "," + second + "," + c.third
			if err := protojson.Unmarshal([]byte(`{"raft": {"members": [`+members+`]}}`), state); err != nil {
				t.Fatal(err)
			}
			report := new(diagnosis.Finder).Report(parse(t), state, now)
			if got := strings.Join(report.Incomplete, " "); got != c.want {
				t.Errorf("the gaps are %q, want %q", got, c.want)
			}
			if got, want := report.Unsure("ServerUnreachable"), c.want != ""; got != want {
				t.Errorf("an alert would stay open: %t, want %t", got, want)
			}
		})
	}
}

func TestNodeWithoutPodCIDR(t *testing.T) {
	source := parse(t, node("n1", `{type: Ready, status: "False", reason: NetworkNotReady, lastTransitionTime: @5m}`))
	if next := new(diagnosis.Finder).Find(source, nil, now).GetProblems()[0].GetNextStep(); !strings.Contains(next, "no pod CIDR") {
		t.Error(next)
	}
}

func TestCommandsAreQuoted(t *testing.T) {
	for owner, want := range map[string]string{
		`kind: StatefulSet, name: "a b'; $(c)"`:               `kubectl edit 'statefulset/a b'\''; $(c)' -n shop`,
		`kind: Database, apiVersion: example.com/v1, name: a`: "kubectl edit databases.example.com/a -n shop",
		`kind: StatefulSet, name: "a\nb"`:                     "",
		`kind: --all, name: a`:                                "",
	} {
		source := parse(t, `v1 Pod shop/p meta: {ownerReferences: [{controller: true, `+owner+`}]}, spec: {nodeName: n1}, status: {`+waiting("InvalidImageName", "")+`}`)
		if got := new(diagnosis.Finder).Find(source, nil, now).GetProblems()[0].GetCommand(); got != want {
			t.Errorf("%s: got %s, want %s", owner, got, want)
		}
	}
}

func TestResponsesAreBounded(t *testing.T) {
	var objects list
	for i := range 130 {
		objects = append(objects, pod(fmt.Sprintf("app%d-%d", max(i, 19), i), "", onNode, waiting("CreateContainerError", strings.Repeat("é", 2000))))
	}
	response := new(diagnosis.Finder).Find(parse(t, append(objects, pod("app19-x", "creationTimestamp: @2h,", onNode, ready))...), nil, now)
	if encoded, err := proto.Marshal(response); err != nil || len(encoded) > 100<<10 || response.GetTotal() != 111 || len(response.GetProblems()) != 100 {
		t.Errorf("%d of %d problems in %d bytes: %v", len(response.GetProblems()), response.GetTotal(), len(encoded), err)
	}
	p := new(diagnosis.Finder).Find(parse(t, objects[:20]...), nil, now).GetProblems()[0]
	if len(p.GetAffected()) != 10 || p.GetAffectedTotal() != 20 {
		t.Errorf("%d of %d affected objects", len(p.GetAffected()), p.GetAffectedTotal())
	}
}

// BenchmarkFind has a Service for every 20 pods and 1,000 pods in each namespace. One pod in 100 crashes.
func BenchmarkFind(b *testing.B) {
	for _, size := range []int{20_000, 200_000} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			models := parse(b, pod("a-1", "", onNode, crashed("exitCode: 1")), pod("b-1", "", onNode, ready), service("a", "app: a"))
			source := &cluster{items: map[string][]*item{}}
			for i := range size {
				app, namespace := fmt.Sprint("app", i/20), fmt.Sprint("ns", i/1000)
				p := models.items["pods"][min(i%100, 1)].object.(*corev1.Pod).DeepCopy()
				p.Namespace, p.Name, p.Labels["app"], p.OwnerReferences[0].Name = namespace, fmt.Sprint(app, "-", i), app, app+"-h"
				source.add("pods", p)
				if i%20 == 0 {
					s := models.items["services"][0].object.(*corev1.Service).DeepCopy()
					s.Namespace, s.Name, s.Spec.Selector["app"] = namespace, app, app
					source.add("services", s)
				}
			}
			source.sort()
			b.ReportAllocs()
			var finder diagnosis.Finder
			for b.Loop() {
				if got := finder.Find(source, nil, now).GetTotal(); int(got) != size/100 {
					b.Fatalf("%d problems", got)
				}
			}
		})
	}
}
