package certificates_test

import (
	"bytes"
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/identity/certificates"
	"github.com/musterhq/muster/cmd/muster/internal/identity/datadir"
	"github.com/musterhq/muster/cmd/muster/internal/identity/provision"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/randtest"
)

const day = 24 * time.Hour

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newServer(t *testing.T) datadir.Member { return newServerIn(t, t.TempDir()) }

func newServerIn(t *testing.T, dir string) datadir.Member {
	servers := []string{"127.0.0.1"}
	cluster, err := provision.NewCluster("test")
	must(t, err)
	must(t, cluster.WriteAdmin(filepath.Join(dir, "kubeconfig"), "test", "127.0.0.1:1", servers))
	must(t, cluster.WriteServer(provision.Server{DataDir: dir, Name: "s1", Addresses: servers, Servers: servers}))
	m, err := datadir.Read(dir)
	must(t, err)
	return m
}

// keep runs Keep while meanwhile does, and returns its log.
func keep(t *testing.T, m datadir.Member, pair *pki.KeyPair, meanwhile func()) string {
	var log bytes.Buffer
	var running sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	running.Go(func() {
		_ = certificates.Maintain(ctx, slog.New(slog.NewTextHandler(&log, nil)), m.Dir, map[string]*pki.KeyPair{provision.ServerPair: pair})
	})
	synctest.Wait()
	meanwhile()
	stop()
	running.Wait()
	return log.String()
}

func TestRunningServerReloadsRenewedCertificates(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		m := newServer(t)
		inUse, err := join.LoadPair(m.Dir, provision.ServerPair)
		must(t, err)
		time.Sleep(400 * day)
		log := keep(t, m, inUse, func() {
			must(t, certificates.Renewer{Here: []datadir.Member{m}, Renewed: func(certificates.Certificate) {}}.Member(t.Context(), m))
			time.Sleep(6 * time.Second)
		})
		if left := time.Until(inUse.Leaf().NotAfter); left < 360*day {
			t.Errorf("the certificate in use has %v left:\n%s", left, log)
		}
	})
}

func TestAServerRenewsItsKubeconfigAndWarns(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		m := newServer(t)
		pair, err := join.LoadPair(m.Dir, provision.ServerPair)
		must(t, err)
		for _, c := range []struct {
			after     time.Duration
			want, not string
		}{
			{200 * day, "", "level="},
			{50 * day, "renewed the admin kubeconfig", "expires soon"},
			{50 * day, `expires soon" component=certificates subject=muster:server:s1`, "kubeconfig"},
			{9 * 365 * day, "remedy=\"run `muster rotate ca`", "cannot be"},
		} {
			time.Sleep(c.after)
			if log := keep(t, m, pair, func() {}); !strings.Contains(log, c.want) || strings.Contains(log, c.not) {
				t.Errorf("in %v, want %q and not %q:\n%s", time.Now(), c.want, c.not, log)
			}
		}
	})
}

func TestADamagedKubeconfigHidesNoWarning(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		m := newServer(t)
		pair, err := join.LoadPair(m.Dir, provision.ServerPair)
		must(t, err)
		must(t, os.WriteFile(filepath.Join(m.Dir, "kubeconfig"), []byte("["), 0o600))
		time.Sleep(300 * day)
		if log := keep(t, m, pair, func() {}); !strings.Contains(log, "expires soon") || !strings.Contains(log, "certificate cannot be used") {
			t.Errorf("want both warnings:\n%s", log)
		}
	})
}

func TestACAWithASuccessorIsNotToBeReplacedAgain(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		m := newServer(t)
		old, err := pki.LoadCA(join.PKIDir(m.Dir))
		must(t, err)
		time.Sleep(pki.CALife - 200*day)
		must(t, certificates.Renewer{Here: []datadir.Member{m}, Renewed: func(certificates.Certificate) {}}.Member(t.Context(), m))
		next, err := pki.NewCA("test")
		must(t, err)
		both := old.Bundle().With(next.Bundle()).PEM()
		must(t, os.WriteFile(filepath.Join(join.PKIDir(m.Dir), "ca.crt"), both, 0o600))
		if all, err := certificates.OfMembers(m); err != nil || certificates.Worst(all).Remedy() != "run `muster rotate finish`" {
			t.Errorf("on a server: %s, %v", certificates.Worst(all).Remedy(), err)
		}
		if all, err := certificates.OfAccess(kubeconfig.Access{CA: both}); err != nil || certificates.Worst(all).Remedy() != "run `muster rotate kubeconfig`" {
			t.Errorf("in a kubeconfig: %s, %v", certificates.Worst(all).Remedy(), err)
		}
	})
}

func TestAnExpiredNodeIsToldWhatToDo(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		server := newServer(t)
		ca, err := pki.LoadCA(join.PKIDir(server.Dir))
		must(t, err)
		pair, err := ca.IssuePair(pki.NodeIdentity("n1"), nil, day)
		must(t, err)
		node := datadir.Member{Name: "n1", Kind: datadir.Node, Dir: t.TempDir()}
		must(t, pair.Save(join.PKIDir(node.Dir), provision.NodePair))
		time.Sleep(2 * day)
		r := certificates.Renewer{Renewed: func(certificates.Certificate) {}}
		if err := r.Member(t.Context(), node); err == nil || !strings.Contains(err.Error(), "muster token create --node n1") {
			t.Errorf("alone on its machine: %v", err)
		}
		r.Here = []datadir.Member{server, node}
		must(t, r.Member(t.Context(), node))
		if all, err := certificates.OfMembers(node); err != nil || certificates.Worst(all).Status != certificates.OK {
			t.Errorf("beside a server: %v, %v", all, err)
		}
	})
}
