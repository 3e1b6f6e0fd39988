package apiserver_test

import (
	"context"
	"crypto/tls"
	"net"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"

	"github.com/musterhq/muster/internal/security/pki"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
	"github.com/musterhq/muster/sdk"
)

// fixedTrash ignores the server's filter, and accepts every purge.
type fixedTrash struct {
	trashv1.UnimplementedNodeTrashServiceServer
	entries []*trashv1.Entry
}

func (f fixedTrash) Entries(context.Context, *trashv1.EntriesRequest) (*trashv1.EntriesResponse, error) {
	return &trashv1.EntriesResponse{Entries: f.entries}, nil
}

func (fixedTrash) Erase(context.Context, *trashv1.EraseRequest) (*trashv1.EraseResponse, error) {
	return &trashv1.EraseResponse{}, nil
}

func addTrashNode(t *testing.T, admin *sdk.Client, nodeKeys *pki.KeyPair, entries ...*trashv1.Entry) {
	listener := listen(t)
	agent := grpc.NewServer(grpc.Creds(credentials.NewTLS(nodeKeys.ServerTLS(tls.RequireAndVerifyClientCert, "h2"))))
	trashv1.RegisterNodeTrashServiceServer(agent, fixedTrash{entries: entries})
	go func() { _ = agent.Serve(listener) }()
	t.Cleanup(agent.Stop)
	node := &corev1.Node{Name: "n1"}
	node.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "127.0.0.1"}}
	node.Status.DaemonEndpoints.KubeletEndpoint.Port = int32(listener.Addr().(*net.TCPAddr).Port)
	node.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
	if _, err := sdk.Create(t.Context(), admin, node); err != nil {
		t.Fatal(err)
	}
}

func TestANamespaceOwnsOnlyItsOwnTrash(t *testing.T) {
	t.Parallel()
	server := startServer(t)
	admin := server.sdkClient(t)
	shop, err := sdk.Create(t.Context(), admin, &corev1.Namespace{Name: "shop"})
	if err != nil {
		t.Fatal(err)
	}
	created, _ := strconv.ParseUint(shop.ResourceVersion, 10, 64)
	entry := func(id, namespace string, revision uint64, expires *timestamppb.Timestamp) *trashv1.Entry {
		return &trashv1.Entry{Id: id, Expires: expires, Claim: &trashv1.Claim{Namespace: namespace, Name: "data", Revision: revision}}
	}
	soon := timestamppb.Now()
	addTrashNode(t, admin, newKeyPair(t, server.authority, pki.NodeIdentity("n1")), entry("own", "shop", created, soon),
		entry("earlier", "shop", created-1, soon), entry("neighbour", "default", created, soon), entry("orphan", "shop", created, nil))
	for _, role := range []string{"view", "edit"} {
		bindRole(t, server.client(t, pki.AdminIdentity()), "shop", role, rbacv1.Subject{Kind: "User", Name: role})
	}
	oversized := &trashv1.RestoreRequest{Node: "n1", Id: "own", Namespace: "shop", Claim: "data", Size: 1 << 50}
	if _, err := trashv1.NewTrashServiceClient(admin.Conn()).Restore(t.Context(), oversized); err == nil || !strings.Contains(err.Error(), "keeps its size") {
		t.Errorf("a restore that expands the volume: %v", err)
	}
	for user, want := range map[string][3]string{
		"":     {"earlier neighbour orphan own", "earlier neighbour orphan own", "earlier neighbour orphan own"},
		"edit": {"own", "own", "own"}, "view": {"own"}, "stranger": {},
	} {
		client := trashv1.NewTrashServiceClient(server.sdkClient(t, func(c *sdk.Config) { c.Impersonate.User = user }).Conn())
		var got [3]string // listed, restored, purged
		listed, _ := client.List(t.Context(), &trashv1.ListRequest{Namespace: "shop"})
		for _, e := range listed.GetEntries() {
			got[0] += " " + e.GetId()
			if e.GetEarlierNamespace() != (e.GetId() == "earlier") {
				t.Errorf("entry %v", e)
			}
		}
		for _, id := range []string{"earlier", "neighbour", "orphan", "own"} {
			// An entry without a size is rejected once it has been found.
			_, err := client.Restore(t.Context(), &trashv1.RestoreRequest{Node: "n1", Id: id, Namespace: "shop", Claim: "data"})
			if status.Code(err) == codes.FailedPrecondition {
				got[1] += " " + id
			}
			if _, err := client.Purge(t.Context(), &trashv1.PurgeRequest{Node: "n1", Id: id, Namespace: "shop"}); err == nil {
				got[2] += " " + id
			}
		}
		for i := range got {
			got[i] = strings.TrimSpace(got[i])
		}
		if got != want {
			t.Errorf("user %q lists, restores and purges %q, want %q", user, got, want)
		}
	}
}
