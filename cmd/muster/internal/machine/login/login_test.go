package login_test

import (
	"errors"
	"net/netip"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/machine/login"
	"github.com/musterhq/muster/cmd/muster/internal/machine/ssh"
	"github.com/musterhq/muster/internal/security/pki"
)

func TestLoginsAreRemembered(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	t.Chdir(dir)
	ca, err := pki.NewCA("test")
	check(err)
	pair, err := ca.IssuePair(pki.AdminIdentity(), nil, time.Hour)
	check(err)
	mergeAndLoad := func() kubeconfig.Access {
		_, err := kubeconfig.Merge("config", kubeconfig.Access{Cluster: "test", Server: "https://a:6443", GRPC: []string{"a:6442"}, KeyPair: pair})
		check(err)
		access, err := kubeconfig.Load("config")
		check(err)
		return access
	}
	access, client := mergeAndLoad(), ssh.Client{Arguments: []string{"-i", "key"}}
	check(login.Remember(access, client, map[string]string{"a": "alias", "renamed": "ssh://pi@b:2222", "gone": "root@c"}))
	check(login.Remember(access, client, map[string]string{"b": "ssh://pi@b:2222"}))
	check(login.Forget(access, "gone"))

	access = mergeAndLoad()
	for name, destination := range map[string]string{"a": "alias", "b": "ssh://pi@b:2222", "renamed": "pi@10.0.0.9", "gone": "pi@10.0.0.9"} {
		got, err := login.Find(access, name, netip.MustParseAddr("10.0.0.9"))
		want := kubeconfig.Login{Destination: destination, Arguments: []string{"-i", filepath.Join(dir, "key")}}
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v and %v, want %+v", name, got, err, want)
		}
	}
	if _, err := login.Find(access, "gone", netip.Addr{}); !errors.Is(err, login.ErrUnknown) {
		t.Errorf("without an address: %v", err)
	}
}
