package bootstrap_test

import (
	"context"
	"log/slog"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver/internal/cluster/bootstrap"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
)

// The default storage class is created once it is enabled, and is not restored after
// a deletion. It is no default beside another one, however that is marked.
func TestStorageClass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := objectstest.New(t)
		admin := objectstest.As(pki.AdminIdentity())
		kind, _ := s.Kinds().ByKind(storagev1.SchemeGroupVersion.WithKind("StorageClass"))
		var enabled atomic.Bool
		for range 2 { // The second time with a keeper that knows nothing of the first.
			keeper, err := bootstrap.New(bootstrap.Config{
				Objects: s, Name: "s1", ServiceCIDRs: []netip.Prefix{netip.MustParsePrefix("10.96.0.0/12")}, Logger: slog.New(slog.DiscardHandler),
				Addresses: func() []netip.AddrPort { return nil }, LocalStorage: enabled.Load,
			})
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithCancel(t.Context())
			done := make(chan error, 1)
			go func() { done <- keeper.Run(ctx) }()
			time.Sleep(5 * time.Second)
			local := objects.Target{Kind: kind, Name: "local"}
			if _, err := s.Get(admin, local, ""); !apierrors.IsNotFound(err) {
				t.Errorf("enabled %t: %v, want no class", enabled.Load(), err)
			}
			if !enabled.Load() {
				other := &storagev1.StorageClass{Provisioner: "example.com/disks",
					Name: "mine", Annotations: map[string]string{"storageclass.beta.kubernetes.io/is-default-class": "true"}}
				if _, err := s.Create(admin, objects.Target{Kind: kind}, other, false); err != nil {
					t.Fatal(err)
				}
				enabled.Store(true)
				time.Sleep(5 * time.Second)
				class, _ := get[*storagev1.StorageClass](t, s, kind.GVK, "", "local")
				if class.Provisioner != "muster.io/local" || *class.VolumeBindingMode != "WaitForFirstConsumer" || len(class.Annotations) > 0 {
					t.Errorf("class %+v", class)
				}
				if _, err := s.Delete(admin, local, metav1.DeleteOptions{}); err != nil {
					t.Fatal(err)
				}
				time.Sleep(5 * time.Second)
			}
			cancel()
			if err := <-done; err != nil {
				t.Error(err)
			}
		}
	})
}
