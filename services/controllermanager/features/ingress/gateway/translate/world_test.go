package translate_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/util/cert"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/internal/model/backendgrant"
	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/gateway/translate"
)

// world has our class, the Services a/web and b/web, and the Secrets a/tls and b/tls.
type world struct {
	t        testing.TB
	objects  map[string]translate.Object // by "Kind namespace/name"
	releases map[string]string
	frontend translate.Frontend
	disabled bool
	parsed   translate.Parsed
	grants   *backendgrant.Rule
	// read are the Secrets that were looked at.
	read []string
}

func newWorld(t testing.TB) *world {
	w := &world{t: t, objects: map[string]translate.Object{}, frontend: translate.Frontend{Addresses: []string{"10.0.0.1"}}, releases: map[string]string{}}
	for kind := range strings.FieldsSeq("GatewayClass Gateway ListenerSet HTTPRoute GRPCRoute TLSRoute TCPRoute UDPRoute BackendTLSPolicy ReferenceGrant") {
		w.releases[kind] = "v1.6.0"
	}
	w.add("GatewayClass /muster", "spec: {controllerName: muster.io/gateway}")
	chain, key := keyPair()
	for _, namespace := range []string{"a", "b"} {
		w.add("Namespace /"+namespace, "metadata: {labels: {team: "+namespace+"}}")
		w.add("Service "+namespace+"/web", "spec: {ports: [{name: http, port: 80}, {name: dns, port: 53, protocol: UDP}]}")
		w.add("Secret "+namespace+"/tls", "")
		w.objects["Secret "+namespace+"/tls"].(*corev1.Secret).Data = map[string][]byte{"tls.crt": chain, "tls.key": key, "ca.crt": slices.Concat(key, chain)}
	}
	return w
}

// add makes an object that is younger than all others, or replaces one.
func (w *world) add(name, fields string) {
	w.t.Helper()
	scheme := kinds()
	kind, rest, _ := strings.Cut(name, " ")
	made, err := scheme.New(schema.GroupVersionKind{Group: gatewayv1.GroupName, Version: "v1", Kind: kind})
	if err != nil {
		made, _ = scheme.New(corev1.SchemeGroupVersion.WithKind(kind))
	}
	if err := yaml.UnmarshalStrict([]byte("{"+fields+"}"), made); err != nil {
		w.t.Fatal(name, err)
	}
	obj := made.(translate.Object)
	namespace, own, _ := strings.Cut(rest, "/")
	obj.SetNamespace(namespace)
	obj.SetName(own)
	obj.SetCreationTimestamp(metav1.Unix(int64(len(w.objects)), 0))
	obj.GetObjectKind().SetGroupVersionKind(schema.GroupVersionKind{Kind: kind})
	w.objects[name] = obj
}

// gateway makes a/door.
func (w *world) gateway(spec string) {
	w.t.Helper()
	w.add("Gateway a/door", "spec: {gatewayClassName: muster, "+spec+"}")
}

func finder[T translate.Object](w *world, kind string) func(namespace, name string) T {
	return func(namespace, name string) T {
		if kind == "Secret" {
			w.read = append(w.read, namespace+"/"+name)
		}
		obj, _ := w.objects[kind+" "+namespace+"/"+name].(T)
		return obj
	}
}

func (w *world) translate() *translate.Translation {
	t := translate.Translate(translate.Cluster{
		Objects: slices.Collect(maps.Values(w.objects)), Releases: w.releases, Disabled: w.disabled, Parsed: w.parsed, Grants: w.grants,
		Service: finder[*corev1.Service](w, "Service"), Secret: finder[*corev1.Secret](w, "Secret"),
		ConfigMap: finder[*corev1.ConfigMap](w, "ConfigMap"), Namespace: finder[*corev1.Namespace](w, "Namespace"),
	})
	w.parsed = t.Parsed()
	return t
}

// settle writes the statuses, which then have to stay, and returns the virtual hosts of a/door by
// "protocol host".
func (w *world) settle() map[string]ingressconfig.VirtualHost {
	w.t.Helper()
	frontend := ingressconfig.GatewayFrontend("a", "door")
	frontends := map[string]translate.Frontend{frontend: w.frontend}
	for _, obj := range w.translate().Updates(frontends, time.Unix(1, 0)) {
		w.objects[nameOf(obj)] = obj
	}
	again := w.translate()
	if updates := again.Updates(frontends, time.Unix(2, 0)); len(updates) > 0 {
		w.t.Errorf("a status changes again: %+v", updates[0])
	}
	vhosts := map[string]ingressconfig.VirtualHost{}
	for _, shard := range again.Shards()[frontend] {
		for _, vhost := range shard.VirtualHosts {
			name := strings.TrimSpace(string(vhost.Protocol) + " " + vhost.Host)
			if _, twice := vhosts[name]; twice {
				w.t.Errorf("there are two sites %s", name)
			}
			vhosts[name] = vhost
		}
	}
	return vhosts
}

// says wants an object's status to have conditions, each written as "Accepted=False/Reason", or
// other text of its YAML.
func (w *world) says(name string, wanted ...string) {
	w.t.Helper()
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(w.objects[name])
	if err != nil {
		w.t.Fatal(err)
	}
	text, _ := yaml.Marshal(fields["status"])
	status := strings.Join(strings.Fields(string(text)), " ")
	status = strings.ReplaceAll(status, "status: Unknown", `status: "Unknown"`)
	for _, want := range wanted {
		var condition, value, reason string
		if n, _ := fmt.Sscan(strings.NewReplacer("=", " ", "/", " ").Replace(want), &condition, &value, &reason); n == 3 && strings.Contains(want, "=") {
			want = fmt.Sprintf("reason: %s status: %q type: %s", reason, value, condition)
		}
		if !strings.Contains(status, want) {
			w.t.Errorf("%s lacks %q:\n%s", name, want, text)
		}
	}
}

var kinds = sync.OnceValue(func() *runtime.Scheme {
	scheme := runtime.NewScheme()
	_, _ = gatewayv1.Install(scheme), corev1.AddToScheme(scheme)
	return scheme
})

func nameOf(obj translate.Object) string {
	return fmt.Sprintf("%s %s/%s", obj.GetObjectKind().GroupVersionKind().Kind, obj.GetNamespace(), obj.GetName())
}

// keyPair is made once, for that takes a while.
var keyPair = sync.OnceValues(func() (chain, key []byte) {
	chain, key, err := cert.GenerateSelfSignedCertKey("example.com", nil, nil)
	utilruntime.Must(err)
	return chain, key
})
