package machine

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/internal/membership/join"
)

func TestPredecessor(t *testing.T) {
	r := &run{cluster: clusterState{peers: []peer{
		{name: "a", address: netip.MustParseAddr("10.0.0.1")}, {name: "b", address: netip.MustParseAddr("10.0.0.2")},
	}}}
	r.access.Entry = &kubeconfig.Entry{Logins: map[string]kubeconfig.Login{"b": {Destination: "alias"}}}
	for text, want := range map[string]string{
		"a 10.0.0.1/24":            "a true",
		"a 10.0.0.9/24":            "a false",
		"c 10.0.0.1/24":            "a false",
		"c 10.0.0.9/24":            " false",
		"alias 10.0.0.2/24":        "b true",
		"alias,name=c 10.0.0.2/24": " false",
	} {
		name, isCertain := r.predecessorOf(inspected(t, text)[0])
		if got := fmt.Sprint(name, " ", isCertain); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

// A reinstalled machine responds at its predecessor's address, so that node is never unreachable.
func TestErasedNodeIsNotUp(t *testing.T) {
	c := clusterState{peers: []peer{{name: "a", address: netip.MustParseAddr("10.0.0.1")}}, nodes: map[string]*corev1.Node{"a": {}}}
	all := inspected(t, "a 10.0.0.1/24; a 10.0.0.2/24")
	if c.isUp("a", all[0].facts) || !c.isUp("a", all[1].facts) {
		t.Error("only a blank machine at the node's address shows that a NotReady node is gone")
	}
}

func TestChooseFirst(t *testing.T) {
	all := inspected(t, "a; b; c")
	if chooseFirst(all) != all[0] {
		t.Error("the first blank machine does not create the cluster")
	}
	all[1].member, all[2].member = &join.Membership{ClusterID: "one"}, &join.Membership{ClusterID: "one"}
	all[2].serving = true
	if chooseFirst(all) != all[2] {
		t.Error("a blank machine hides the running server")
	}
	all[0].member = &join.Membership{ClusterID: "two"}
	if chooseFirst(all) != all[0] {
		t.Error("another cluster's server was chosen")
	}
}

func TestSharedSettings(t *testing.T) {
	ca := filepath.Join(t.TempDir(), "ca")
	if err := os.WriteFile(ca, []byte("content"), 0o600); err != nil {
		t.Fatal(err)
	}
	for want, pairs := range map[string][]string{
		"map[api-audiences:a,b]":                       {"api-audiences=[a, b]", "max-pods=1", "tls-san=x"},
		"map[backup-s3-ca-file:content backup-to:/to]": {"backup-to=/to", "backup-s3-ca-file=" + ca},
		"map[backup-keep:3]":                           {"backup-to=s3://b/p", "backup-s3-region=r", "backup-s3-credentials-file=/missing", "backup-keep=3"},
	} {
		if got, _ := sharedSettings(pairs); fmt.Sprint(got) != want {
			t.Errorf("%q: got %v, want %s", pairs, got, want)
		}
	}
	if _, err := sharedSettings([]string{"backup-keep=many"}); err == nil {
		t.Error("an invalid value is accepted")
	}
}
