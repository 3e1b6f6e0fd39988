package certificates_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/identity/certificates"
	"github.com/musterhq/muster/cmd/muster/internal/identity/datadir"
	"github.com/musterhq/muster/cmd/muster/internal/identity/provision"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/randtest"
)

func worstOf(t *testing.T, m datadir.Member) certificates.Certificate {
	all, err := certificates.OfMembers(m)
	must(t, err)
	return certificates.Worst(all)
}

func repair(m datadir.Member) error {
	return certificates.Repair(m, []string{"192.0.2.1"}, func(string, error) {})
}

func TestDamagedFilesOfAServer(t *testing.T) {
	for file, repairable := range map[string]bool{
		"pki/server.crt": true, "pki/server.key": true, "pki/scheduler.key": true, "pki/controller-manager.crt": true,
		"pki/ca.crt": true, "kubeconfig": true, "pki/ca.key": false, "pki/service-account.key": false,
	} {
		for _, size := range []int64{0, 100} {
			m := newServer(t)
			must(t, os.Truncate(filepath.Join(m.Dir, file), size))
			if got := worstOf(t, m); got.Status != certificates.Damaged {
				t.Errorf("%s of %d bytes: %+v", file, size, got)
			}
			err := repair(m)
			got := worstOf(t, m)
			if (repairable && (err != nil || got.Status != certificates.OK)) || (!repairable && got.Remedy() != certificates.SharedRemedy) {
				t.Errorf("%s of %d bytes, after the repair: %+v, %v", file, size, got, err)
			}
		}
	}
}

func TestRenewalIsAdvisedOnlyIfItWorks(t *testing.T) {
	for _, files := range [][]string{
		{"pki/ca.crt"}, {"pki/ca.crt", "pki/server.key"}, {"pki/server.crt", "kubeconfig"},
		{"pki/ca.crt", "kubeconfig"}, {"pki/ca.crt", "pki/ca.key"}, {"pki/server.crt", "pki/ca.key"},
	} {
		m := newServer(t)
		for _, file := range files {
			must(t, os.Truncate(filepath.Join(m.Dir, file), 100))
		}
		remedy := worstOf(t, m).Remedy()
		err := repair(m)
		if needsCopy := remedy == certificates.SharedRemedy; needsCopy != (err != nil) {
			t.Errorf("%v: the remedy is %q, and the repair returns %v", files, remedy, err)
		}
	}
}

func TestARepairKeepsNamesAndGeneration(t *testing.T) {
	m := newServer(t)
	m.Generation = 7
	ca, err := pki.LoadCA(join.PKIDir(m.Dir))
	must(t, err)
	pair, err := join.LoadPair(m.Dir, provision.ServerPair)
	must(t, err)
	_, err = pair.Reissue(ca, "api.example.com")
	must(t, errors.Join(err, os.Remove(filepath.Join(m.Dir, "pki/server.key")), repair(m)))
	pair, err = join.LoadPair(m.Dir, provision.ServerPair)
	must(t, err)
	must(t, errors.Join(pair.Leaf().VerifyHostname("api.example.com"), pair.Leaf().VerifyHostname("192.0.2.1")))
	if got := pair.Identity().Generation; got != 7 {
		t.Errorf("generation %d", got)
	}
}

func TestCertificatesFromTheFuture(t *testing.T) {
	var m datadir.Member
	dir := t.TempDir()
	// Every bubble starts at the same time.
	at := func(offset time.Duration, do func(*testing.T)) {
		randtest.Bubble(t, func(t *testing.T) { time.Sleep(offset); do(t) })
	}
	at(100*day, func(t *testing.T) { m = newServerIn(t, dir) })
	at(160*day, func(t *testing.T) {
		must(t, certificates.Renewer{Here: []datadir.Member{m}, Renewed: func(certificates.Certificate) {}}.Member(t.Context(), m))
	})
	at(0, func(t *testing.T) {
		if err := repair(m); err == nil || !strings.Contains(err.Error(), "correct this machine's clock") {
			t.Errorf("before the CA is valid: %v", err)
		}
		if remedy := worstOf(t, m).Remedy(); strings.Contains(remedy, "renew") {
			t.Errorf("before the CA is valid, the remedy is %q", remedy)
		}
	})
	at(101*day, func(t *testing.T) {
		if got := worstOf(t, m); got.Status != certificates.NotYetValid {
			t.Errorf("before the repair: %+v", got)
		}
		must(t, repair(m))
		if got := worstOf(t, m); got.Status != certificates.OK {
			t.Errorf("after the repair: %+v", got)
		}
	})
}

func TestAnotherClustersCARepairsNothing(t *testing.T) {
	m := newServer(t)
	other, err := pki.NewCA("other")
	must(t, err)
	must(t, other.Save(join.PKIDir(m.Dir)))
	if err := repair(m); err == nil || !strings.Contains(err.Error(), "signed none of its certificates") {
		t.Errorf("repair: %v", err)
	}
}
