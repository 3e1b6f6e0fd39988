package view_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"sigs.k8s.io/yaml"

	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver/internal/features/view"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

const (
	rbac = ".rbac.authorization.k8s.io"
	crds = "customresourcedefinitions.apiextensions.k8s.io"
)

// cluster is a ViewService over a state into which objects are put without validation.
type cluster struct {
	testing.TB
	*view.Service
	objects *objects.Service
	replica *objectstest.Replica
}

func newCluster(t testing.TB) *cluster {
	o, r := objectstest.New(t)
	return &cluster{t, view.New(view.Config{Objects: o, Store: r.Store(), Authorizer: o.Authorizer()}), o, r}
}

// inBubble runs a test in virtual time.
func inBubble(t *testing.T, test func(t *testing.T, c *cluster)) {
	synctest.Test(t, func(t *testing.T) { test(t, newCluster(t)) })
}

// as returns the context of a caller. Only "admin" has permissions without RBAC.
func (c *cluster) as(name string) context.Context {
	user := access.User{Name: name}
	if name == "admin" {
		user.Groups = []string{pki.GroupAdmins}
	}
	return access.WithUser(c.Context(), user)
}

// put stores an object. key is "namespace/name" or "name".
func (c *cluster) put(resource, key, manifest string) {
	c.Helper()
	kind, _ := c.objects.Kinds().ByStoreResource(resource)
	obj := kind.New()
	if err := yaml.Unmarshal([]byte(manifest), obj); err != nil {
		c.Fatal(err)
	}
	c.putObject(resource, key, obj)
}

func (c *cluster) putObject(resource, key string, obj registry.Object) {
	c.Helper()
	k := storeKey(resource, key)
	obj.SetNamespace(k.Namespace)
	obj.SetName(k.Name)
	value, err := obj.Marshal()
	if err != nil {
		c.Fatal(err)
	}
	c.apply(&storev1.Operation{Key: k, Action: storev1.Action_ACTION_PUT, Value: value})
}

func (c *cluster) delete(resource, key string) {
	c.apply(&storev1.Operation{Key: storeKey(resource, key), Action: storev1.Action_ACTION_DELETE})
}

func storeKey(resource, key string) *storev1.Key {
	namespace, name, ok := strings.Cut(key, "/")
	if !ok {
		namespace, name = "", key
	}
	return &storev1.Key{Resource: resource, Namespace: namespace, Name: name}
}

func (c *cluster) apply(op *storev1.Operation) {
	if _, err := c.replica.Apply(c.Context(), &storev1.Transaction{Operations: []*storev1.Operation{op}}); err != nil {
		c.Error(err)
	}
}

// allow binds a user to a role that lists resources, in a namespace or cluster-wide. Both have the user's name.
func (c *cluster) allow(user, namespace, resources string) {
	rules := `{rules: [{verbs: [list], apiGroups: ["*"], resources: [` + resources + `]}]}`
	subjects := `subjects: [{kind: User, name: ` + user + `}]`
	if namespace == "" {
		c.put("clusterroles"+rbac, user, rules)
		c.put("clusterrolebindings"+rbac, user, `{roleRef: {kind: ClusterRole, name: `+user+`}, `+subjects+`}`)
		return
	}
	c.put("roles"+rbac, namespace+"/"+user, rules)
	c.put("rolebindings"+rbac, namespace+"/"+user, `{roleRef: {kind: Role, name: `+user+`}, `+subjects+`}`)
}

// stream is a call of a streaming method, and records its responses.
type stream[T any] struct {
	grpc.ServerStream
	ctx       context.Context
	cancel    context.CancelFunc
	responses chan *T
	result    chan error
}

func (s *stream[T]) Context() context.Context { return s.ctx }
func (s *stream[T]) Send(m *T) error          { return s.SendMsg(m) }
func (s *stream[T]) SendMsg(m any) error {
	s.responses <- m.(*T)
	return nil
}

func open[R, T any](ctx context.Context, method func(*R, grpc.ServerStreamingServer[T]) error, request *R) *stream[T] {
	s := &stream[T]{responses: make(chan *T, 1000), result: make(chan error, 1)}
	s.ctx, s.cancel = context.WithCancel(ctx)
	go func() { s.result <- method(request, s) }()
	return s
}

// received lets a second pass, and returns the responses since the last call.
func (s *stream[T]) received() (responses []*T) {
	synctest.Sleep(time.Second)
	for len(s.responses) > 0 {
		responses = append(responses, <-s.responses)
	}
	return responses
}

// code returns the code with which the stream has ended, or OK while it is open.
func (s *stream[T]) code() codes.Code {
	synctest.Sleep(time.Second)
	if len(s.result) == 0 {
		return codes.OK
	}
	return status.Code(<-s.result)
}

// tableClient applies the responses of WatchTable as a client does.
type tableClient struct {
	*stream[viewv1.WatchTableResponse]
	columns          []*viewv1.Column
	rows             []*viewv1.Row
	total, unhealthy uint32
}

func (c *cluster) table(user string, request *viewv1.WatchTableRequest) *tableClient {
	return &tableClient{stream: open(c.as(user), c.WatchTable, request)}
}

// names returns the window's objects as "namespace/name", separated by spaces.
func (t *tableClient) names() string {
	for _, r := range t.received() {
		t.columns = append(t.columns, r.Columns...)
		t.rows = slices.Grow(t.rows, int(r.Size))[:r.Size]
		t.total, t.unhealthy = r.Total, r.Unhealthy
		for _, row := range r.Rows {
			t.rows[row.Position] = row
		}
	}
	var names []string
	for _, row := range t.rows {
		names = append(names, strings.TrimPrefix(row.Object.Namespace+"/"+row.Object.Name, "/"))
	}
	return strings.Join(names, " ")
}

func equal[T comparable](t testing.TB, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}
