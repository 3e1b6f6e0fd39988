package rotation_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/version"
	rotationv1 "github.com/musterhq/muster/proto/muster/rotation/v1"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/cluster/rotation"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// rig is three servers over one state, and a node that the test plays.
type rig struct {
	*testing.T
	replica  *objectstest.Replica
	services map[string]*rotation.Service
	step     uint64 // that the node has confirmed

	mu      sync.Mutex
	leader  string
	held    map[string]rotation.Keys
	full    map[string]bool // disks
	upgrade string          // why it is unfinished
	stale   []string        // Secrets
}

type member struct {
	*objectstest.Replica
	leads func() bool
}

func (m member) IsLeader() bool { return m.leads() }

func newRig(t *testing.T, replica *objectstest.Replica) *rig {
	r := &rig{T: t, replica: replica, leader: "s1", services: map[string]*rotation.Service{}, held: map[string]rotation.Keys{}, full: map[string]bool{}}
	n := corev1.Node{Name: "n1"}
	n.Status.NodeInfo.KubeletVersion = version.Kubernetes(version.Version)
	must(replica.Apply(t.Context(), &storev1.Transaction{Operations: []*storev1.Operation{{
		Key: &storev1.Key{Resource: "nodes", Name: "n1"}, Action: storev1.Action_ACTION_PUT, Value: must(n.Marshal()),
	}}}))
	first, servers := rotation.Keys{Authority: must(pki.NewCA("test")), Gossip: [][]byte{bytes.Repeat([]byte{1}, 32)}, Signing: must(pki.NewKey())}, []string{"s1", "s2", "s3"}
	for _, name := range servers {
		r.held[name] = first
		r.services[name] = rotation.New(rotation.Config{
			Name: name, Servers: func() []string { return servers }, Logger: slog.New(slog.DiscardHandler),
			Replica: member{replica, func() (is bool) { r.with(func() { is = r.leader == name }); return is }},
			Held:    func() rotation.Keys { return r.keys(name) }, Hold: func(k rotation.Keys) error { return r.hold(name, k) },
			StaleSecrets: func(state.View) (names []string) { r.with(func() { names = r.stale }); return names },
			Upgrading:    func(state.View) (why string) { r.with(func() { why = r.upgrade }); return why },
		})
	}
	var running sync.WaitGroup
	for _, s := range r.services {
		running.Go(func() { _ = s.Run(t.Context()) })
	}
	t.Cleanup(running.Wait)
	return r
}

func (r *rig) with(do func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	do()
}

func (r *rig) keys(server string) (k rotation.Keys) {
	r.with(func() { k = r.held[server] })
	return k
}

// hold checks, with each change, that every server takes what any other one makes.
func (r *rig) hold(server string, k rotation.Keys) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.full[server] {
		return errors.New("no space left")
	}
	now := r.held[server]
	if k.Authority != nil {
		now.Authority = k.Authority
	}
	if k.Gossip != nil {
		now.Gossip = k.Gossip
	}
	if k.Signing != nil {
		now.Signing = k.Signing
	}
	r.held[server] = now
	for a, maker := range r.held {
		signer, _, _ := bytes.Cut(maker.Signing, []byte("-----END"))
		for b, taker := range r.held {
			trusted := taker.Authority.Bundle()
			if !trusted.Has(maker.Authority.Pin()) || !trusted.Has(maker.Authority.PinFor(pki.AdminIdentity())) || !bytes.Contains(taker.Signing, signer) ||
				!slices.ContainsFunc(taker.Gossip, func(key []byte) bool { return bytes.Equal(key, maker.Gossip[0]) }) {
				r.Errorf("%s refuses what %s makes", b, a)
			}
		}
	}
	return nil
}

func as(id pki.Identity) context.Context {
	return access.WithUser(context.Background(), access.User{Name: id.User, Groups: id.Groups})
}

// pass lets seconds go by in which the node takes part, and returns what it was told last.
func (r *rig) pass(seconds int) (told *rotationv1.SyncResponse) {
	for range seconds {
		told = must(r.services["s2"].Sync(as(pki.NodeIdentity("n1")), &rotationv1.SyncRequest{Step: r.step}))
		r.step = told.GetStep()
		time.Sleep(time.Second)
	}
	return told
}

func (r *rig) begin(key rotationv1.Key, skip ...string) error {
	_, err := r.services["s3"].Begin(r.Context(), &rotationv1.BeginRequest{Key: key, Skip: skip})
	return err
}

func (r *rig) finish(key rotationv1.Key) error {
	_, err := r.services["s1"].Finish(r.Context(), &rotationv1.FinishRequest{Key: key})
	return err
}

func (r *rig) want(phase rotationv1.Phase, behind string) {
	r.Helper()
	s := must(r.services["s1"].Status(r.Context(), nil))
	var names []string
	for _, b := range s.GetBehind() {
		names = append(names, strings.TrimSpace(b.GetName()+" "+b.GetProblem()))
	}
	if s.GetPhase() != phase || strings.Join(names, ", ") != behind {
		r.Fatalf("phase %v with %q behind, want %v with %q", s.GetPhase(), names, phase, behind)
	}
}

func (r *rig) refused(err error, words string) {
	r.Helper()
	if err == nil || !strings.Contains(err.Error(), words) {
		r.Fatalf("got %v, want %q", err, words)
	}
}

func TestReplaceCA(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, objectstest.NewReplica())
		old := r.keys("s1").Authority
		r.pass(1)
		r.with(func() { r.full["s3"] = true })
		if err := r.begin(rotationv1.Key_KEY_CA); err != nil {
			t.Fatal(err)
		}
		r.pass(30)
		r.want(rotationv1.Phase_PHASE_TRUST, "server/s3 no space left")
		r.refused(r.finish(rotationv1.Key_KEY_CA), "not ready")
		r.refused(r.begin(rotationv1.Key_KEY_GOSSIP), "only one key can be rotated at a time")

		r.with(func() { r.full["s3"], r.leader = false, "s2" })
		told := r.pass(30)
		r.want(rotationv1.Phase_PHASE_READY, "")
		if r.keys("s1").Authority.Pin() != old.Pin() || told.GetIssuer() == old.Pin() || told.GetIssuer() == "" {
			t.Error("before the finish, servers are to have certificates of the old CA, and nodes of the new one")
		}
		before := r.replica.Store().Revision()
		if r.pass(10).GetRunning() || r.replica.Store().Revision() != before {
			t.Error("a rotation that waits for its finish has members ask often, or writes")
		}
		if err := r.finish(rotationv1.Key_KEY_CA); err != nil {
			t.Fatal(err)
		}
		r.pass(30)
		r.want(rotationv1.Phase_PHASE_READY, "") // Pods may not have their files yet.
		told = r.pass(60)
		r.want(rotationv1.Phase_PHASE_UNSPECIFIED, "")
		if pki.Related(told.GetCaPem(), old.CertificatePEM()) || r.keys("s3").Authority.Pin() != told.GetIssuer() {
			t.Error("the old CA is not gone")
		}
	})
}

func TestOfflineMemberCatchesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, objectstest.NewReplica())
		r.refused(r.begin(rotationv1.Key_KEY_GOSSIP), "never reported their keys: node/n1")
		old := r.keys("s1")
		r.pass(1)
		if err := r.begin(rotationv1.Key_KEY_GOSSIP); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		r.want(rotationv1.Phase_PHASE_TRUST, "node/n1")
		skip := func(members ...string) error {
			_, err := r.services["s1"].Skip(t.Context(), &rotationv1.SkipRequest{Members: members})
			return err
		}
		r.refused(skip("n1"), "is not a member")
		r.refused(skip("server/s1", "server/s2"), "a quorum of servers")
		if err := errors.Join(skip("node/n1"), sleep(), r.begin(rotationv1.Key_KEY_SIGNING, "node/n1"), sleep(), r.finish(rotationv1.Key_KEY_SIGNING), sleep()); err != nil {
			t.Fatal(err)
		}
		r.want(rotationv1.Phase_PHASE_UNSPECIFIED, "")
		now, told := r.keys("s1"), r.pass(1)
		if keys := told.GetGossipKeys(); len(keys) != 1 || !bytes.Equal(keys[0], now.Gossip[0]) || bytes.Equal(keys[0], old.Gossip[0]) {
			t.Error("the node is not given the new gossip key alone")
		}
		if bytes.Contains(now.Signing, old.Signing) || told.GetSigningKeyId() == "" {
			t.Error("the signing key is not replaced")
		}
		apart := must(r.services["s1"].Sync(as(pki.Identity{User: pki.UserScheduler}), &rotationv1.SyncRequest{Name: "one"}))
		if len(apart.GetGossipKeys()) > 0 {
			t.Error("a scheduler is given the gossip key")
		}
		for e := range r.replica.Store().View().All() {
			if bytes.Contains(e.Value(), []byte(base64.StdEncoding.EncodeToString(now.Gossip[0]))) {
				t.Errorf("%v holds the key in clear", e.Key)
			}
		}
	})
}

func sleep() error {
	time.Sleep(100 * time.Second)
	return nil
}

func TestRotationBlockers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, objectstest.NewReplica())
		r.pass(1)
		r.with(func() { r.upgrade = "the upgrade is stopped" })
		r.refused(r.begin(rotationv1.Key_KEY_SIGNING), "during an upgrade")
		r.with(func() { r.upgrade, r.stale = "", []string{"a/immutable"} })
		if err := r.begin(rotationv1.Key_KEY_SIGNING); err != nil {
			t.Fatal(err)
		}
		const secrets = "secrets the token in a/immutable is still signed by the old key"
		r.pass(30)
		r.want(rotationv1.Phase_PHASE_RENEW, secrets)
		must(r.services["s1"].Skip(t.Context(), &rotationv1.SkipRequest{Members: []string{"secrets"}}))
		r.with(func() { r.upgrade = "the upgrade is running" })
		r.pass(30)
		r.refused(r.finish(rotationv1.Key_KEY_SIGNING), "during an upgrade")
		r.pass(120)
		r.want(rotationv1.Phase_PHASE_READY, "")
	})
}
