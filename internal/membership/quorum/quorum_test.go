package quorum_test

import (
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/membership/quorum"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

// members makes some of a line: capitals vote, and an x behind a name is for one that
// does not answer.
func members(line string) (out []*clusterv1.Member) {
	for word := range strings.FieldsSeq(line) {
		name, silent := strings.CutSuffix(word, "x")
		m := &clusterv1.Member{Id: strings.ToLower(name), Voter: name == strings.ToUpper(name), State: clusterv1.MemberState_MEMBER_STATE_HEALTHY}
		if silent {
			m.State = clusterv1.MemberState_MEMBER_STATE_UNREACHABLE
		}
		out = append(out, m)
	}
	return out
}

func TestRemove(t *testing.T) {
	for _, test := range []struct {
		members string // of which a is removed
		refusal string
		after   string
	}{
		{members: "A B C", after: "the cluster has 2 voters and tolerates no failures"},
		{members: "Ax B C", after: "the cluster has 2 voters and tolerates no failures"},
		{members: "A B Cx", refusal: "remove lost servers first (`muster member remove c`)"},
		{members: "A B", after: "the cluster has 1 voter and tolerates no failures"},
		{members: "A B C D", after: "the cluster has 3 voters and tolerates 1 failure"},
		{members: "A B C D E", after: "the cluster has 4 voters and tolerates 1 failure"},
		{members: "A B C Dx Ex", refusal: "d and e did not respond"},
		{members: "A B C D Ex", after: "the cluster has 4 voters (e unreachable) and tolerates no more failures"},
		{members: "A Bx", refusal: "muster server recover"},
		{members: "a Bx", refusal: "and no quorum"},
		{members: "a B", after: "the cluster has 1 voter and tolerates no failures"},
		{members: "A b", refusal: "muster member replace a"},
		{members: "A", refusal: "would destroy the cluster"},
		{members: "B", refusal: "the members are b"},
	} {
		got, err := quorum.Remove(members(test.members), "a")
		if test.refusal != "" {
			if err == nil || !strings.Contains(err.Error(), test.refusal) {
				t.Errorf("%s: %v", test.members, err)
			}
			continue
		}
		if err != nil || got.After.String() != test.after {
			t.Errorf("%s: %q, %v", test.members, got.After, err)
		}
	}
}

func TestRemovalDescription(t *testing.T) {
	for line, want := range map[string]string{
		"A B C d": "Currently, the cluster has 3 voters and tolerates 1 failure.\nWithout a, the cluster has 2 voters and tolerates no failures.\nAdd another server soon (`muster token create --role server`).",
		"A B":     "Currently, the cluster has 2 voters and tolerates no failures.\nWithout a, the cluster has 1 voter and tolerates no failures.",
		"a B":     "Server a does not vote, so removing it does not affect quorum.",
	} {
		if removal, err := quorum.Remove(members(line), "a"); err != nil || removal.String() != want {
			t.Errorf("%s: %v, %s", line, err, removal)
		}
	}
}
