package memberclient

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc"

	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

// changing is a cluster that notes what is done to its members. Who gets a token joins.
type changing struct {
	clusterv1.ClusterServiceClient
	members []*clusterv1.Member
	did     []string
	// only is the one server that the client can reach, if it is set.
	only string
}

func (c *changing) ListMembers(context.Context, *clusterv1.ListMembersRequest, ...grpc.CallOption) (*clusterv1.ListMembersResponse, error) {
	if slices.Contains(c.did, "remove "+c.only) {
		return nil, errors.New("connection refused")
	}
	return &clusterv1.ListMembersResponse{Members: slices.Clone(c.members)}, nil
}

func (c *changing) CreateToken(context.Context, *clusterv1.CreateTokenRequest, ...grpc.CallOption) (*clusterv1.CreateTokenResponse, error) {
	c.did = append(c.did, "token")
	c.members = append(c.members, &clusterv1.Member{Id: "new", ApiAddress: "192.0.2.9:6442", State: clusterv1.MemberState_MEMBER_STATE_HEALTHY})
	return &clusterv1.CreateTokenResponse{}, nil
}

func (c *changing) PromoteServer(_ context.Context, r *clusterv1.PromoteServerRequest, _ ...grpc.CallOption) (*clusterv1.PromoteServerResponse, error) {
	c.did = append(c.did, "promote "+r.GetId())
	for _, m := range c.members {
		m.Voter = m.GetVoter() || m.GetId() == r.GetId()
	}
	return &clusterv1.PromoteServerResponse{}, nil
}

func (c *changing) RemoveServer(_ context.Context, r *clusterv1.RemoveServerRequest, _ ...grpc.CallOption) (*clusterv1.RemoveServerResponse, error) {
	c.did = append(c.did, "remove "+r.GetId())
	c.members = slices.DeleteFunc(slices.Clone(c.members), func(m *clusterv1.Member) bool { return m.GetId() == r.GetId() })
	return &clusterv1.RemoveServerResponse{}, nil
}

// A voter stays until there is another one. One that waits for a third goes first: the new
// server would be that third, and two voters would be left.
func TestReplacementKeepsTheVotes(t *testing.T) {
	for want, old := range map[string]*clusterv1.Member{
		"[token promote new remove old]": {Id: "old", Voter: true},
		"[remove old token]":             {Id: "old", AwaitsThird: true},
	} {
		cluster := &changing{members: []*clusterv1.Member{{Id: "s1", Voter: true, Leader: true}, old}}
		out := &bytes.Buffer{}
		r := Replacement{Client: &Client{ClusterServiceClient: cluster}, Old: "old", Out: out, Confirm: func() error { return nil }}
		if err := r.Run(t.Context()); err != nil || fmt.Sprint(cluster.did) != want {
			t.Errorf("did %v, not %s: %v\n%s", cluster.did, want, err, out)
		}
	}
}

func TestReplaceTheServerOfTheKubeconfig(t *testing.T) {
	cluster := &changing{only: "old", members: []*clusterv1.Member{{Id: "old", Voter: true, Leader: true}}}
	out := &bytes.Buffer{}
	r := Replacement{Client: &Client{ClusterServiceClient: cluster}, Old: "old", Out: out, Confirm: func() error { return nil }}
	if err := r.Run(t.Context()); err != nil || !strings.Contains(out.String(), "server old removed\nNow the cluster has 1 voter") {
		t.Errorf("%v\n%s", err, out)
	}
}
