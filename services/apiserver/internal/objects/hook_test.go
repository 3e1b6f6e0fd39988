package objects_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
)

// oracle is a hook that asks somebody outside about each config map. The answer is the value
// of a label, or a refusal.
type oracle struct {
	answer string
	asked  atomic.Int32
	mu     sync.Mutex
	seen   []string // what was checked, in order
}

func (o *oracle) Defined(admission.View) bool { return true }

func (o *oracle) Admit(_ context.Context, r *admission.Request) error {
	if r.Kind.Resource != "configmaps" {
		return nil
	}
	key := r.Name + string(r.Operation)
	answer, ok := r.CallCache.Get(key)
	if !ok {
		return &question{o, r.CallCache, key}
	}
	if answer == "no" {
		return r.Forbidden(errors.New("no"))
	}
	if cm, ok := r.Object.(*corev1.ConfigMap); ok && cm.Labels["answer"] == "" {
		changed := cm.DeepCopy()
		changed.Labels = map[string]string{"answer": answer.(string)}
		if err := r.Replace(r.Kind, changed); err != nil {
			return err
		}
	}
	return nil
}

func (o *oracle) Check(_ context.Context, r *admission.Request) error {
	if cm, ok := r.Object.(*corev1.ConfigMap); ok {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.seen = append(o.seen, string(r.Operation)+" "+cm.Labels["answer"])
	}
	return nil
}

type question struct {
	oracle *oracle
	memory *admission.CallCache
	key    string
}

func (q *question) Error() string { return "nobody has answered yet" }

func (q *question) Do(context.Context) {
	q.oracle.asked.Add(1)
	q.memory.Put(q.key, q.oracle.answer)
}

func TestHooks(t *testing.T) {
	hook := &oracle{answer: "yes"}
	s, _ := objectstest.NewWith(t, objectstest.NewReplica(), hook)
	ctx := objectstest.As(pki.AdminIdentity())
	maps, _ := s.Kinds().ByShortName("cm")
	in := objects.Target{Kind: maps, Namespace: "default"}

	stored, err := s.Create(ctx, in, &corev1.ConfigMap{GenerateName: "a-"}, false)
	if err != nil {
		t.Fatal(err)
	}
	obj, err := stored.Decode()
	if err != nil {
		t.Fatal(err)
	}
	if got := obj.GetLabels()["answer"]; got != "yes" || hook.asked.Load() != 1 {
		t.Errorf("stored with the answer %q after %d questions, want yes after one: the generated name must not change", got, hook.asked.Load())
	}
	if got := fmt.Sprint(hook.seen); got != "[CREATE yes]" {
		t.Errorf("checked %s", got)
	}

	hook.answer = "no"
	in.Name = obj.GetName()
	if _, err = s.Delete(ctx, in, metav1.DeleteOptions{}); err == nil {
		t.Error("deleted what the hook keeps")
	}
	in.Name = ""
	if _, err = s.Create(ctx, in, &corev1.ConfigMap{Name: "b"}, false); err == nil || err.Error() != `configmaps "b" is forbidden: no` {
		t.Errorf("refused with %v", err)
	}
}

// What belongs to one transaction is asked about at once.
func TestHooksOfMany(t *testing.T) {
	hook := &oracle{answer: "yes"}
	s, replica := objectstest.NewWith(t, objectstest.NewReplica(), hook)
	ctx := objectstest.As(pki.AdminIdentity())
	maps, _ := s.Kinds().ByShortName("cm")
	in := objects.Target{Kind: maps, Namespace: "default"}
	const many = 300
	changes := make([]objects.Change, many)
	for i := range changes {
		changes[i] = objects.Change{Target: in, Create: &corev1.ConfigMap{Name: fmt.Sprint("m", i)}}
	}
	if _, err := s.Transact(ctx, changes, false); err != nil {
		t.Fatal(err)
	}
	if _, err := s.DeleteCollection(ctx, in, objects.ListOptions{}, metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	if left := replica.Store().View().Count("configmaps", "default"); left > 1 || hook.asked.Load() != 2*many {
		t.Errorf("%d are left after %d questions, want %d", left, hook.asked.Load(), 2*many)
	}
}

// A quota has changes go together, which are planned by the call that leads the others.
func TestHooksWithQuota(t *testing.T) {
	hook := &oracle{answer: "yes"}
	s, _ := objectstest.NewWith(t, objectstest.NewReplica(), hook)
	ctx := objectstest.As(pki.AdminIdentity())
	quotas, _ := s.Kinds().ByShortName("quota")
	maps, _ := s.Kinds().ByShortName("cm")
	quota := &corev1.ResourceQuota{Name: "q"}
	quota.Spec.Hard = corev1.ResourceList{"count/configmaps": resource.MustParse("10")}
	if _, err := s.Create(ctx, objects.Target{Kind: quotas, Namespace: "default"}, quota, false); err != nil {
		t.Fatal(err)
	}
	answered := make([]error, 8)
	changes := make([]objects.Change, len(answered))
	for i := range changes {
		changes[i] = objects.Change{Target: objects.Target{Kind: maps, Namespace: "default"}, Create: &corev1.ConfigMap{Name: fmt.Sprint("m", i)}}
	}
	s.Each(ctx, changes, func(answers ...objects.BatchResult) {
		for _, a := range answers {
			answered[a.Change] = a.Err
		}
	})
	for i, err := range answered {
		if err != nil {
			t.Errorf("change %d: %v", i, err)
		}
	}
}
