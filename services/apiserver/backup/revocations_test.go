package backup_test

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/security/pki"
	rotationv1 "github.com/musterhq/muster/proto/muster/rotation/v1"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/auth/accessrecord"
	"github.com/musterhq/muster/services/apiserver/internal/auth/enrollment"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	bindings     = "rolebindings.rbac.authorization.k8s.io"
	roles        = "roles.rbac.authorization.k8s.io"
	enforceLabel = "pod-security.kubernetes.io/enforce"

	shareAnnotation = "muster.io/share-backends-with"
)

// history is a cluster whose namespace shop has the users alice and bob, and the ServiceAccount app with a token Secret.
type history struct {
	t     *testing.T
	id    string
	key   backup.Key
	store *state.Store
}

func newHistory(t *testing.T) *history {
	h := &history{t: t, id: "old", key: must(backup.NewKey()), store: state.New()}
	if err := h.store.Raise(1, &storev1.Raise{Level: level.Revocations, Version: "test"}); err != nil {
		t.Fatal(err)
	}
	h.put(auth.TokenTable, "", "alice", []byte("{}"))
	h.put(auth.TokenTable, "", "bob", []byte("{}"))
	h.put(enrollment.NodesTable, "", "n1", []byte(`{"generation":1}`))
	h.label("privileged")
	h.share("blog")
	h.put("serviceaccounts", "shop", "app", must((&corev1.ServiceAccount{ObjectMeta: meta("app")}).Marshal()))
	secret := &corev1.Secret{ObjectMeta: meta("token"), Type: corev1.SecretTypeServiceAccountToken, Data: map[string][]byte{"token": []byte("old")}}
	secret.Annotations = map[string]string{corev1.ServiceAccountNameKey: "app", corev1.ServiceAccountUIDKey: "app"}
	h.put("secrets", "shop", "token", must(secret.Marshal()))
	h.allow("get", "delete")
	h.bind("alice", "bob", "app")
	return h
}

func meta(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: "shop", Name: name, UID: types.UID(name)}
}

// put deletes the entry if value is nil.
func (h *history) put(resource, namespace, name string, value []byte) {
	op := &storev1.Operation{Key: &storev1.Key{Resource: resource, Namespace: namespace, Name: name}, Action: storev1.Action_ACTION_PUT, Value: value}
	if value == nil {
		op.Action = storev1.Action_ACTION_DELETE
	}
	h.store.Apply(h.store.View().Index()+1, &storev1.Command{Transactions: []*storev1.Transaction{{Operations: []*storev1.Operation{op}}}})
}

func (h *history) label(podSecurity string) {
	namespace := &corev1.Namespace{Name: "shop", UID: "shop", Labels: map[string]string{enforceLabel: podSecurity}}
	h.put("namespaces", "", "shop", must(namespace.Marshal()))
}

func (h *history) share(namespaces string) {
	service := &corev1.Service{ObjectMeta: meta("web")}
	service.Annotations = map[string]string{shareAnnotation: namespaces}
	h.put("services", "shop", "web", must(service.Marshal()))
}

func (h *history) allow(verbs ...string) {
	rule := rbacv1.PolicyRule{Verbs: verbs, APIGroups: []string{""}, Resources: []string{"pods"}}
	h.put(roles, "shop", "team", must((&rbacv1.Role{ObjectMeta: meta("team"), Rules: []rbacv1.PolicyRule{rule}}).Marshal()))
}

func (h *history) bind(names ...string) {
	binding := &rbacv1.RoleBinding{ObjectMeta: meta("team"), RoleRef: rbacv1.RoleRef{Kind: "Role", Name: "team"}}
	for _, name := range names {
		subject := rbacv1.Subject{Kind: rbacv1.UserKind, Name: name}
		if name == "app" {
			subject.Kind = rbacv1.ServiceAccountKind
		}
		binding.Subjects = append(binding.Subjects, subject)
	}
	h.put(bindings, "shop", "team", must(binding.Marshal()))
}

func (h *history) backUp() []byte {
	ca := must(pki.NewCA("old"))
	identity := backup.Identity{CACertificate: ca.CertificatePEM(), CAKey: ca.KeyPEM(), ServiceAccountKey: must(pki.NewKey()), GossipKey: make([]byte, 32)}
	var out bytes.Buffer
	if err := backup.Write(&out, h.key, backup.Origin{Cluster: h.id, Server: "s1", Identity: identity, Time: taken}, h.store.View()); err != nil {
		h.t.Fatal(err)
	}
	return out.Bytes()
}

func (h *history) record() accessrecord.Record {
	view := h.store.View()
	return accessrecord.Record{
		Cluster: h.id, Revision: view.Revision(),
		Forks: accessrecord.Forks(view), Time: taken.Add(time.Hour), Access: new(accessrecord.Collector).Collect(view),
	}
}

func (h *history) seal(r accessrecord.Record) backup.AccessFile {
	return backup.AccessFile{Name: backup.AccessName(r.Cluster, r.Epoch, "s1"), Content: must(h.key.SealAccess(r))}
}

// restore returns the restored cluster.
func (h *history) restore(content []byte, keepIdentity bool, files ...backup.AccessFile) (*history, backup.Revocations, error) {
	next := &history{t: h.t, id: "new", key: h.key}
	from := source(content, h.key)
	from.AccessFiles = files
	restored, err := backup.Restore(from, backup.Founder{
		Name: "s", ClusterID: next.id, RaftAddress: "a:1", DataDir: h.t.TempDir(), KeepIdentity: keepIdentity,
		Prepare: func(_ state.View, store *state.Store, _ *backup.Summary) error {
			next.store = store
			return nil
		},
	})
	if err != nil {
		return nil, backup.Revocations{}, err
	}
	return next, restored.Revocations, nil
}

func (h *history) get(resource, namespace, name string, into interface{ Unmarshal([]byte) error }) bool {
	e, ok := h.store.View().Get(state.Key{Resource: resource, Namespace: namespace, Name: name})
	return ok && into.Unmarshal(e.Value()) == nil
}

// valid lists the access that the cluster grants.
func (h *history) valid() (all []string) {
	for e := range h.store.View().List(auth.TokenTable, "") {
		all = append(all, "token "+e.Key.Name)
	}
	var binding rbacv1.RoleBinding
	var role rbacv1.Role
	var account corev1.ServiceAccount
	var secret corev1.Secret
	var namespace corev1.Namespace
	var service corev1.Service
	h.get(bindings, "shop", "team", &binding)
	for _, s := range binding.Subjects {
		all = append(all, "binding "+s.Name)
	}
	for what, isValid := range map[string]bool{
		"delete":     h.get(roles, "shop", "team", &role) && slices.Contains(role.Rules[0].Verbs, "delete"),
		"account":    h.get("serviceaccounts", "shop", "app", &account),
		"old UID":    account.UID == "app",
		"secret":     h.get("secrets", "shop", "token", &secret) && secret.Annotations[corev1.ServiceAccountUIDKey] == string(account.UID),
		"old secret": len(secret.Data) > 0,
		"privileged": h.get("namespaces", "", "shop", &namespace) && namespace.Labels[enforceLabel] == "privileged",
		"shared":     h.get("services", "shop", "web", &service) && service.Annotations[shareAnnotation] == "blog",
		"node":       must(enrollment.Get(h.store.View(), enrollment.NodesTable, "n1")).Generation == 1,
	} {
		if isValid {
			all = append(all, what)
		}
	}
	slices.Sort(all)
	return all
}

// checkLost compares the cluster with a new history.
func (h *history) checkLost(want ...string) {
	h.t.Helper()
	valid := h.valid()
	lost := slices.DeleteFunc(newHistory(h.t).valid(), func(what string) bool { return slices.Contains(valid, what) })
	if !slices.Equal(lost, want) {
		h.t.Errorf("the restored cluster lacks %q, want %q", lost, want)
	}
}

func TestRestoreKeepsRevocations(t *testing.T) {
	for name, c := range map[string]struct {
		later func(*history)
		lost  []string
		note  string
	}{
		"nothing": {func(*history) {}, nil, ""},
		"token":   {func(h *history) { h.put(auth.TokenTable, "", "alice", nil) }, []string{"token alice"}, "muster token user"},
		"node":    {func(h *history) { h.put(enrollment.NodesTable, "", "n1", []byte(`{"generation":2,"revoked":true}`)) }, []string{"node"}, ""},
		"subject": {func(h *history) { h.bind("bob", "app") }, []string{"binding alice"},
			"kubectl create rolebinding team-restored -n shop --role team --user alice"},
		"binding": {func(h *history) { h.put(bindings, "shop", "team", nil) }, []string{"binding alice", "binding app", "binding bob"},
			"rolebinding team -n shop --role team --user alice --user bob --serviceaccount shop:app"},
		"narrower role": {func(h *history) { h.allow("get") }, []string{"delete"}, "kubectl edit role team -n shop"},
		"wider role":    {func(h *history) { h.allow("*") }, nil, ""},
		"deleted role":  {func(h *history) { h.put(roles, "shop", "team", nil) }, []string{"binding alice", "binding app", "binding bob"}, ""},
		"token Secret":  {func(h *history) { h.put("secrets", "shop", "token", nil) }, []string{"old secret", "secret"}, "shop/token stays deleted"},
		"pod security":  {func(h *history) { h.label("baseline") }, []string{"privileged"}, "namespace shop"},
		"backend grant": {func(h *history) { h.share("") }, []string{"shared"}, "kubectl annotate -n shop service web"},
		"deleted namespace": {func(h *history) {
			for e := range h.store.View().All() {
				if e.Key.Namespace == "shop" || e.Key.Name == "shop" {
					h.put(e.Key.Resource, e.Key.Namespace, e.Key.Name, nil)
				}
			}
		}, []string{"binding alice", "binding bob", "old UID", "old secret", "shared"}, "user alice, user bob"},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHistory(t)
			content := h.backUp()
			lagging := h.seal(h.record())
			c.later(h)
			for _, keepIdentity := range []bool{false, true} {
				restored, report, err := h.restore(content, keepIdentity, lagging, h.seal(h.record()))
				if err != nil || report.Unknown != nil || !strings.Contains(strings.Join(report.Notes, "\n"), c.note) {
					t.Fatalf("%+v, %v", report, err)
				}
				restored.checkLost(c.lost...)
			}
		})
	}
}

func TestRestoreWithoutCurrentRecordEndsAllTokens(t *testing.T) {
	h := newHistory(t)
	h.bind("alice")
	earlier := h.seal(h.record())
	h.bind("alice", "bob", "app")
	content := h.backUp()
	current := h.record()
	abandoned, foreign := current, current
	abandoned.Abandoned = true
	foreign.Cluster = "other"
	// The public half of the key is enough to encrypt a file.
	forged := h.seal(current)
	forged.Content = must(h.key.Encrypt(append(make([]byte, 32), must(json.Marshal(current))...)))
	for name, files := range map[string][]backup.AccessFile{
		"none":                  nil,
		"older than the backup": {earlier},
		"former destination":    {h.seal(abandoned)},
		"another cluster":       {h.seal(foreign)},
		"forged":                {forged},
		"one is unreadable":     {h.seal(current), {Name: backup.AccessName("old", 0, "s2")}},
	} {
		t.Run(name, func(t *testing.T) {
			h.t = t
			restored, report, err := h.restore(content, false, files...)
			if err != nil || report.Unknown == nil {
				t.Fatalf("%+v, %v", report, err)
			}
			restored.checkLost("token alice", "token bob")
		})
	}
}

func TestUnchangedRecordIsCurrent(t *testing.T) {
	h := newHistory(t)
	file := h.seal(h.record())
	h.put("configmaps", "shop", "later", []byte("x"))
	restored, _, err := h.restore(h.backUp(), false, file)
	if err != nil {
		t.Fatal(err)
	}
	restored.checkLost()
}

// The first restore used a backup that was too old. The second keeps what was revoked in between, and what the first could not know.
func TestSecondRestoreKeepsRevocationsOfTheFirst(t *testing.T) {
	h := newHistory(t)
	h.put(auth.TokenTable, "", "bob", nil)
	older := h.backUp()
	h.put(auth.TokenTable, "", "bob", []byte("{}"))
	newer := h.backUp()
	original := h.seal(h.record())
	first, _, err := h.restore(older, false, original)
	if err != nil {
		t.Fatal(err)
	}
	first.put(auth.TokenTable, "", "alice", nil)
	second, _, err := h.restore(newer, false, original, h.seal(first.record()))
	if err != nil {
		t.Fatal(err)
	}
	second.checkLost("token alice")
}

func TestRetiredKeysDoNotReturn(t *testing.T) {
	for key, want := range map[rotationv1.Key]string{rotationv1.Key_KEY_CA: "rotate ca", rotationv1.Key_KEY_SIGNING: "rotate signing-key"} {
		h := newHistory(t)
		content := h.backUp()
		h.put("_rotation", "", "cluster", must(json.Marshal(map[string]any{"replaced": map[rotationv1.Key]time.Time{key: taken}})))
		if _, _, err := h.restore(content, true, h.seal(h.record())); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v with its identity: %v", key, err)
		}
		if _, _, err := h.restore(content, false, h.seal(h.record())); err != nil {
			t.Errorf("%v with a new identity: %v", key, err)
		}
	}
}
