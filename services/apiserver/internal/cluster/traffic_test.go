package cluster_test

import (
	"log/slog"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/version"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/cluster"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// networkSettings have an administrator's overlay.
type networkSettings struct {
	loaded  chan struct{}
	overlay chan string
}

func (n networkSettings) Loaded() <-chan struct{}         { return n.loaded }
func (n networkSettings) TrustedNetworks() []netip.Prefix { return nil }

func (n networkSettings) Overlay(bool) (string, bool) {
	overlay := <-n.overlay
	n.overlay <- overlay
	return overlay, true
}

func putNode(t *testing.T, r *oneMember, name string, annotations ...string) {
	t.Helper()
	node := corev1.Node{Name: name}
	node.Status.NodeInfo.KubeletVersion = version.Kubernetes("test")
	for _, key := range annotations {
		metav1.SetMetaDataAnnotation(&node.ObjectMeta, key, "true")
	}
	value, err := node.Marshal()
	if err == nil {
		put := &storev1.Operation{Key: &storev1.Key{Resource: "nodes", Name: name}, Action: storev1.Action_ACTION_PUT, Value: value}
		_, err = r.Apply(t.Context(), &storev1.Transaction{Operations: []*storev1.Operation{put}})
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestClusterStaysEncryptedUntilTheSettingChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, _ := pki.NewCA("test")
		r := &oneMember{store: state.New(), voters: map[string]string{"s1": ""}}
		settings := networkSettings{loaded: make(chan struct{}), overlay: make(chan string, 1)}
		settings.overlay <- "wireguard"
		service, err := cluster.New(cluster.Config{
			Name: "s1", Authority: ca, Replica: r, Members: r.members, Logger: slog.New(slog.DiscardHandler),
			NetworkSettings: func() cluster.NetworkSettings { return settings },
		})
		if err != nil {
			t.Fatal(err)
		}
		go func() { _ = service.Run(t.Context()) }()
		want := func(situation, overlay string, encrypted bool) {
			t.Helper()
			synctest.Sleep(time.Minute)
			list, _ := service.ListMembers(t.Context(), &clusterv1.ListMembersRequest{})
			if got := list.GetTraffic(); got.GetOverlay() != overlay || got.GetEncrypted() != encrypted {
				t.Errorf("%s: got %v", situation, got)
			}
		}
		close(settings.loaded)
		want("below the feature level", "", false)
		if _, err := r.RaiseLevel(t.Context(), level.NetworkSettings); err != nil {
			t.Fatal(err)
		}
		want("without nodes", "wireguard", false)
		putNode(t, r, "a", nodelink.KeyAnnotation)
		putNode(t, r, "b", nodelink.KeyAnnotation, nodelink.SwitchingAnnotation)
		want("while a node switches", "wireguard", false)
		putNode(t, r, "b", nodelink.KeyAnnotation)
		want("after the switch", "wireguard", true)
		putNode(t, r, "b")
		want("after a node has dropped its key", "wireguard", true)
		for _, overlay := range []string{"vxlan", "wireguard"} {
			<-settings.overlay
			settings.overlay <- overlay
			want("after the setting has changed", overlay, false)
		}
	})
}
