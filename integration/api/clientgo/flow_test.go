package clientgo_test

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"

	flowcontrolv1 "k8s.io/api/flowcontrol/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apiserver/pkg/authentication/user"
	apirequest "k8s.io/apiserver/pkg/endpoints/request"
	"k8s.io/apiserver/pkg/util/flowcontrol"
	fcrequest "k8s.io/apiserver/pkg/util/flowcontrol/request"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/integration/framework/loopback"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/internal/testing/randtest"
)

// What random schemas name, and what random requests are.
var (
	flowSubjects = []flowcontrolv1.Subject{
		ofUser("alice"), ofUser("bob"), ofUser("*"), ofGroup("devs"), ofGroup("ops"), ofGroup("*"), ofGroup(user.AllAuthenticated), ofGroup(user.AllUnauthenticated),
		ofAccount("a", "x"), ofAccount("a", "*"), ofAccount("aa", "*"),
	}
	flowUsers = []user.DefaultInfo{
		{Name: "alice"}, {Name: "bob", Groups: []string{"devs"}}, {Name: "carol", Groups: []string{"devs", "ops"}}, {Name: user.Anonymous, Groups: []string{user.AllUnauthenticated}},
		{Name: "system:serviceaccount:a:x", Groups: []string{"system:serviceaccounts"}}, {Name: "system:serviceaccount:aa:x", Groups: []string{"system:serviceaccounts"}},
		{Name: "system:serviceaccount:kube-system:x", Groups: []string{"system:serviceaccounts"}},
	}
	flowPaths = strings.Fields(`/version /api /apis /api/v1 /apis/apps/v1 /openapi/v3 /openapi/v3/apis/apps/v1 /metrics /nothing/here
		/api/v1/pods /api/v1/namespaces/a/pods /api/v1/namespaces/a/pods/x /api/v1/namespaces/b/pods/x/status /api/v1/pods?watch=true /api/v1/namespaces /api/v1/namespaces/a
		/api/v1/namespaces/a/status /api/v1/nodes /api/v1/nodes/x/status /apis/apps/v1/namespaces/b/deployments /apis/apps/v1/namespaces/a/deployments/x/scale
		/apis/apps/v1/deployments?watch=1 /apis/example.com/v1/things`)
	flowMethods = strings.Fields(`GET GET GET HEAD POST PUT PATCH DELETE`)
)

func ofUser(name string) flowcontrolv1.Subject {
	return flowcontrolv1.Subject{Kind: flowcontrolv1.SubjectKindUser, User: &flowcontrolv1.UserSubject{Name: name}}
}

func ofGroup(name string) flowcontrolv1.Subject {
	return flowcontrolv1.Subject{Kind: flowcontrolv1.SubjectKindGroup, Group: &flowcontrolv1.GroupSubject{Name: name}}
}

func ofAccount(namespace, name string) flowcontrolv1.Subject {
	return flowcontrolv1.Subject{Kind: flowcontrolv1.SubjectKindServiceAccount, ServiceAccount: &flowcontrolv1.ServiceAccountSubject{Namespace: namespace, Name: name}}
}

func oneOf[T any](r *rand.Rand, of []T) T { return of[r.IntN(len(of))] }

// some returns all ("*") or some of the words.
func some(r *rand.Rand, words string) []string {
	if r.IntN(3) == 0 {
		return []string{"*"}
	}
	all := strings.Fields(words)
	r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all[:1+r.IntN(len(all))]
}

func randomSchema(r *rand.Rand, i int) *flowcontrolv1.FlowSchema {
	s := &flowcontrolv1.FlowSchema{Name: fmt.Sprint("random-", i)}
	s.Spec.MatchingPrecedence = int32(2 + r.IntN(10)) // Some have the same.
	s.Spec.PriorityLevelConfiguration.Name = oneOf(r, []string{"one", "two", "missing"})
	for range 1 + r.IntN(2) {
		s.Spec.Rules = append(s.Spec.Rules, flowcontrolv1.PolicyRulesWithSubjects{
			Subjects: []flowcontrolv1.Subject{oneOf(r, flowSubjects), oneOf(r, flowSubjects)},
			ResourceRules: []flowcontrolv1.ResourcePolicyRule{{
				Verbs: some(r, "get list watch create update patch delete deletecollection"), APIGroups: some(r, "apps example.com"),
				Resources: some(r, "pods pods/status deployments deployments/scale namespaces namespaces/status nodes things"), Namespaces: some(r, "a b"), ClusterScope: r.IntN(2) == 0,
			}},
			NonResourceRules: []flowcontrolv1.NonResourcePolicyRule{{Verbs: some(r, "get patch delete"), NonResourceURLs: some(r, "/version /api /apis/* /openapi/* /nothing")}},
		})
	}
	return s
}

// Kubernetes' own implementation, which reads the same objects through its informers,
// finds the same FlowSchema and priority level for every request.
func TestFlowSchemasMatchAsInKubernetes(t *testing.T) {
	ctx, server := t.Context(), loopback.Start(t)
	config := server.Config(pki.AdminIdentity())
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		t.Fatal(err)
	}
	r := randtest.New(t)
	api := client.FlowcontrolV1()
	for _, name := range []string{"one", "two"} {
		if _, err := api.PriorityLevelConfigurations().Create(ctx, &flowcontrolv1.PriorityLevelConfiguration{
			Name: name, Spec: flowcontrolv1.PriorityLevelConfigurationSpec{
				Type:    flowcontrolv1.PriorityLevelEnablementLimited,
				Limited: &flowcontrolv1.LimitedPriorityLevelConfiguration{NominalConcurrencyShares: ptr.To[int32](50), LimitResponse: flowcontrolv1.LimitResponse{Type: flowcontrolv1.LimitResponseTypeReject}},
			},
		}, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	const random = 12
	for i := range random {
		if _, err := api.FlowSchemas().Create(ctx, randomSchema(r, i), metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	poll.True(t, "all schemas have a status", func() bool {
		list, err := api.FlowSchemas().List(ctx, metav1.ListOptions{})
		if err != nil {
			t.Fatal(err)
		}
		return len(list.Items) > random && !slices.ContainsFunc(list.Items, func(s flowcontrolv1.FlowSchema) bool { return len(s.Status.Conditions) == 0 })
	})

	factory := informers.NewSharedInformerFactory(client, 0)
	reference := flowcontrol.New(factory, api, 600)
	stop, ended := make(chan struct{}), make(chan error, 1)
	factory.Start(stop)
	go func() { ended <- reference.Run(stop) }()
	defer func() { close(stop); factory.Shutdown(); <-ended }()
	chosen := func(request *http.Request, by *user.DefaultInfo) (schema, level string) {
		resolver := apirequest.RequestInfoFactory{APIPrefixes: sets.NewString("api", "apis"), GrouplessAPIPrefixes: sets.NewString("api")}
		info, err := resolver.NewRequestInfo(request)
		if err != nil {
			t.Fatal(err)
		}
		reference.Handle(ctx, flowcontrol.RequestDigest{RequestInfo: info, User: by}, func(fs *flowcontrolv1.FlowSchema, pl *flowcontrolv1.PriorityLevelConfiguration, _ string) {
			schema, level = string(fs.UID), string(pl.UID)
		}, func() fcrequest.WorkEstimate { return fcrequest.WorkEstimate{InitialSeats: 1} }, func(bool) {}, func() {})
		return schema, level
	}
	poll.True(t, "the reference knows the schemas", func() bool {
		request, _ := http.NewRequestWithContext(ctx, "GET", config.Host+"/x", nil)
		schema, _ := chosen(request, &user.DefaultInfo{Name: "admin", Groups: []string{user.SystemPrivilegedGroup}})
		return schema != ""
	})

	seen := map[string]bool{}
	for i := range flowUsers {
		by := flowUsers[i]
		acting := rest.CopyConfig(config)
		acting.Impersonate = rest.ImpersonationConfig{UserName: by.Name, Groups: by.Groups}
		transport, err := rest.TransportFor(acting)
		if err != nil {
			t.Fatal(err)
		}
		if by.Name != user.Anonymous {
			by.Groups = append(by.Groups[:len(by.Groups):len(by.Groups)], user.AllAuthenticated)
		}
		for _, path := range flowPaths {
			request, err := http.NewRequestWithContext(ctx, oneOf(r, flowMethods), config.Host+path, nil)
			if err != nil {
				t.Fatal(err)
			}
			schema, level := chosen(request, &by)
			answer, err := transport.RoundTrip(request)
			if err != nil {
				t.Fatal(err)
			}
			_ = answer.Body.Close()
			seen[schema] = true
			if got := answer.Header.Get(flowcontrolv1.ResponseHeaderMatchedFlowSchemaUID); got != schema {
				t.Errorf("%s, %s %s: schema %q, want %q", by.Name, request.Method, path, got, schema)
			}
			if got := answer.Header.Get(flowcontrolv1.ResponseHeaderMatchedPriorityLevelConfigurationUID); got != level {
				t.Errorf("%s, %s %s: level %q, want %q", by.Name, request.Method, path, got, level)
			}
		}
	}
	if len(seen) < 3 {
		t.Errorf("all requests found one of %d schemas", len(seen))
	}
}
