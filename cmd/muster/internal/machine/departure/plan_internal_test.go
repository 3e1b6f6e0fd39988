package departure

import (
	"fmt"
	"strings"
	"testing"

	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
)

// servers returns a cluster from names. A name that ends in ! is unreachable, and one that ends in ? waits for a third.
func servers(names string) *Cluster {
	c := &Cluster{}
	for name := range strings.FieldsSeq(names) {
		waits := strings.HasSuffix(name, "?")
		m := &clusterv1.Member{Id: strings.TrimRight(name, "!?"), Voter: !waits, AwaitsThird: waits, State: clusterv1.MemberState_MEMBER_STATE_HEALTHY}
		if strings.HasSuffix(name, "!") {
			m.State = clusterv1.MemberState_MEMBER_STATE_UNREACHABLE
		}
		c.members = append(c.members, m)
	}
	return c
}

func TestPlanServer(t *testing.T) {
	for _, test := range []struct{ servers, leaving, want string }{
		{"a", "a", "only server"},
		{"a b?", "a", "Server b becomes a voter"},
		{"a b c", "a", "Add another server"},
		{"a b c!", "a", "would lose quorum"},
		{"a b c!", "c a", "Without a, the cluster has 1 voter"},
		{"a b c", "a b c", "no server would remain"},
	} {
		c := servers(test.servers)
		c.leaving = strings.Fields(test.leaving)
		got := ""
		for name := range strings.FieldsSeq(test.leaving) {
			d := c.departure(Request{Name: name})
			err := c.planServer(d)
			got = fmt.Sprint(d.Consequences, err)
		}
		if !strings.Contains(got, test.want) {
			t.Errorf("%v: got %s", test, got)
		}
	}
}

func TestWarnsOfTheOnlyBackups(t *testing.T) {
	files := []*backupv1.File{{}}
	own := &backupv1.Place{Name: "a:/dir", Location: "/dir", Servers: []string{"a"}, Files: files}
	other := &backupv1.Place{Name: "b:/dir", Location: "/dir", Servers: []string{"b"}, Files: files}
	for leaving, want := range map[string]int{"a": 0, "a b": 1} {
		d := &Departure{Name: "a"}
		d.warnOfBackups([]*backupv1.Place{own, other}, strings.Fields(leaving))
		if len(d.Consequences) != want {
			t.Errorf("without %s: %q", leaving, d.Consequences)
		}
	}
}

func TestNamesTheTrashThatStaysBehind(t *testing.T) {
	claim := func(name string) *trashv1.Claim { return &trashv1.Claim{Namespace: "shop", Name: name} }
	entries := []*trashv1.Entry{
		{Node: "a", Claim: claim("db"), Reason: trashv1.Reason_REASON_CAPTURED},
		{Node: "a", Claim: claim("db"), Reason: trashv1.Reason_REASON_OVERWRITTEN},
		{Node: "a", Id: "orphan"},
		{Node: "a", Claim: claim("empty"), Empty: true},
		{Node: "b", Claim: claim("evicted"), Evicted: true},
		{Node: "c", Claim: claim("elsewhere")},
	}
	d := &Departure{Name: "a"}
	d.warnOfTrash(entries)
	if len(d.Consequences) != 1 || !strings.Contains(d.Consequences[0], "restore points of orphan, shop/db. ") {
		t.Errorf("node a: %q", d.Consequences)
	}
	d = &Departure{Name: "b"}
	d.warnOfTrash(entries)
	if len(d.Consequences) != 0 {
		t.Errorf("node b: %q", d.Consequences)
	}
}
