package access_test

import (
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/security/access"
)

func TestHostLabel(t *testing.T) {
	long := strings.Repeat("a", 62)
	for name, want := range map[string]string{"n1": "n1", "n1.example.com": "n1.example.com", long + ".example.com": long, long + "b.example.com": long + "b"} {
		if got := access.HostLabel(name); got != want {
			t.Errorf("%s: %s, want %s", name, got, want)
		}
	}
}

func TestHostOwner(t *testing.T) {
	node := func(name string, created int64) *metav1.ObjectMeta {
		return &metav1.ObjectMeta{Name: name, CreationTimestamp: metav1.Unix(created, 0), Labels: map[string]string{"kubernetes.io/hostname": "a"}}
	}
	padded := "a" + strings.Repeat("-", 63)
	for _, test := range []struct {
		name  string
		nodes []*metav1.ObjectMeta
		want  string
	}{
		{"a label proves nothing", []*metav1.ObjectMeta{node("b", 1)}, ""},
		{"a long name", []*metav1.ObjectMeta{node("b", 1), node(padded+"b", 2)}, padded + "b"},
		{"a newer long name", []*metav1.ObjectMeta{node(padded+"b", 2), node("a", 1)}, "a"},
		{"a newer short name", []*metav1.ObjectMeta{node("a", 2), node(padded+"b", 1)}, padded + "b"},
		{"the same age", []*metav1.ObjectMeta{node(padded+"c", 1), node(padded+"b", 1)}, padded + "b"},
	} {
		got := ""
		if owner := access.HostOwner("a", test.nodes); owner != nil {
			got = owner.Name
		}
		if got != test.want {
			t.Errorf("%s: %q, want %q", test.name, got, test.want)
		}
	}
}
