package journal_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"

	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver/internal/features/journal"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/keyring"
)

var (
	admin      = objectstest.As(pki.AdminIdentity())
	controller = objectstest.As(pki.Identity{User: pki.UserControllerManager})
	alice      = objectstest.As(pki.Identity{User: "alice"})
)

func must[T any](value T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
}

// cluster is one state, which the journals of several servers record.
type cluster struct {
	t       *testing.T
	objects *objects.Service
	replica *objectstest.Replica
	builtIn *registry.Table
	servers []*server
}

func newCluster(t *testing.T) *cluster {
	c := &cluster{t: t}
	c.objects, c.replica = objectstest.New(t)
	c.builtIn = c.objects.Kinds()
	return c
}

// server is a journal, and the connection to it.
type server struct {
	*journal.Journal
	grpc.ClientConnInterface
	config  journal.Config
	service historyv1.JournalServiceServer // nil while the server is down
	stop    func()
}

type member struct {
	*objectstest.Replica
	cluster *cluster
	name    string
}

func (m member) Peers() (map[string]grpc.ClientConnInterface, error) {
	peers := map[string]grpc.ClientConnInterface{}
	for _, s := range m.cluster.servers {
		if s.config.Name != m.name {
			peers[s.config.Name] = s
		}
	}
	return peers, nil
}

// add starts a server. It must be called in a synctest bubble.
func (c *cluster) add(change ...func(*journal.Config)) *server {
	name := fmt.Sprint("s", len(c.servers)+1)
	s := &server{config: journal.Config{
		Settings: journal.Settings{Days: 2, SizeMiB: 16}, Name: name, Dir: filepath.Join(c.t.TempDir(), "journal"),
		Keys: must(keyring.InMemory())(c.t), Replica: member{c.replica, c, name}, Kinds: c.builtIn, Authorizer: c.objects.Authorizer(),
		Disk: func() (int64, int64, error) { return 1 << 40, 1 << 40, nil }, Logger: slog.New(slog.DiscardHandler),
	}}
	for _, f := range change {
		f(&s.config)
	}
	c.servers = append(c.servers, s)
	s.start(c.t)
	return s
}

func (s *server) start(t *testing.T) {
	s.Journal = must(journal.New(s.config))(t)
	s.Register(s)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { defer close(done); _ = s.Run(ctx) }()
	s.stop = func() { cancel(); <-done; s.service = nil }
	t.Cleanup(s.stop)
}

func (s *server) RegisterService(_ *grpc.ServiceDesc, service any) {
	s.service = service.(historyv1.JournalServiceServer)
}

func (s *server) Invoke(ctx context.Context, _ string, request, reply any, _ ...grpc.CallOption) (err error) {
	if s.service == nil {
		return errors.New("connection refused")
	}
	if r, ok := request.(*historyv1.EraseRequest); ok {
		_, err = s.service.Erase(ctx, r)
		return err
	}
	response, err := s.service.Fetch(ctx, request.(*historyv1.FetchRequest))
	if err == nil {
		proto.Merge(reply.(proto.Message), response)
	}
	return err
}

func (c *cluster) target(obj registry.Object) objects.Target {
	k, _ := c.objects.Kinds().Of(obj)
	return objects.Target{Kind: k, Namespace: obj.GetNamespace(), Name: obj.GetName()}
}

func (c *cluster) create(ctx context.Context, obj registry.Object) *metav1.ObjectMeta {
	c.t.Helper()
	t := c.target(obj)
	t.Name = ""
	return must(must(c.objects.Create(ctx, t, obj, false))(c.t).Meta())(c.t)
}

func (c *cluster) patch(ctx context.Context, t objects.Target, subresource, patch string) {
	c.t.Helper()
	t.Subresource = subresource
	must(c.objects.Patch(ctx, t, objects.Patch{Type: "application/merge-patch+json", Data: []byte(patch)}, false))(c.t)
}

func (c *cluster) delete(ctx context.Context, t objects.Target) {
	c.t.Helper()
	must(c.objects.Delete(ctx, t, metav1.DeleteOptions{}))(c.t)
}

// grant lets alice list resources in a namespace.
func (c *cluster) grant(namespace string, resources ...string) {
	meta := metav1.ObjectMeta{Namespace: namespace, Name: strings.Join(resources, "-")}
	c.create(admin, &rbacv1.Role{ObjectMeta: meta, Rules: []rbacv1.PolicyRule{{Verbs: []string{"list"}, APIGroups: []string{"", "muster.io"}, Resources: resources}}})
	c.create(admin, &rbacv1.RoleBinding{
		ObjectMeta: meta, RoleRef: rbacv1.RoleRef{Kind: "Role", Name: meta.Name}, Subjects: []rbacv1.Subject{{Kind: "User", Name: "alice"}},
	})
}

func configMap(namespace, name, value string) *corev1.ConfigMap {
	return &corev1.ConfigMap{Namespace: namespace, Name: name, Data: map[string]string{"key": value}}
}

type request = historyv1.ListChangesRequest

// expect compares the entries of a query, oldest first, with lines such as "CREATE ConfigMap a".
func (s *server) expect(ctx context.Context, t *testing.T, r *request, want ...string) *historyv1.ListChangesResponse {
	t.Helper()
	response := must(s.ListChanges(ctx, r))(t)
	var got []string
	for _, change := range slices.Backward(response.GetChanges()) {
		for _, e := range change.GetEntries() {
			got = append(got, fmt.Sprint(strings.TrimPrefix(e.GetAction().String(), "ACTION_"), " ", e.GetKind(), " ", e.GetName()))
		}
	}
	if !slices.Equal(got, want) {
		t.Fatalf("%v returns\n%q, want\n%q", r, got, want)
	}
	return response
}
