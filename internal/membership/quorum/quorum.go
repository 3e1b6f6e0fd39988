// Package quorum computes the fault tolerance of a cluster's servers, and the effect of removing one.
package quorum

import (
	"fmt"
	"slices"
	"strings"

	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

// Voters summarizes the voting servers.
type Voters struct {
	All int
	// Silent holds the names of the unreachable voters.
	Silent []string
}

// Of counts the voters among members whose states are known.
func Of(members []*clusterv1.Member) Voters {
	var v Voters
	for _, m := range members {
		if !m.GetVoter() {
			continue
		}
		v.All++
		if m.GetState() == clusterv1.MemberState_MEMBER_STATE_UNREACHABLE {
			v.Silent = append(v.Silent, m.GetId())
		}
	}
	return v
}

// Spare returns how many more voters can fail without losing quorum. It is negative if quorum is already
// lost.
func (v Voters) Spare() int { return v.All - len(v.Silent) - (v.All/2 + 1) }

// String describes the voters in a sentence, without the final period.
func (v Voters) String() string {
	out := fmt.Sprintf("the cluster has %d voters", v.All)
	if v.All == 1 {
		out = "the cluster has 1 voter"
	}
	more := ""
	if len(v.Silent) > 0 {
		out += " (" + strings.Join(v.Silent, " and ") + " unreachable)"
		more = "more "
	}
	switch spare := v.Spare(); {
	case spare < 0:
		return out + " and no quorum"
	case spare == 0:
		return out + " and tolerates no " + more + "failures"
	case spare == 1:
		return out + " and tolerates 1 " + more + "failure"
	default:
		return out + fmt.Sprintf(" and tolerates %d %sfailures", spare, more)
	}
}

// Removal is the effect of removing a server.
type Removal struct {
	Server        *clusterv1.Member
	Before, After Voters
}

// Remove returns the effect of removing a server, or an error that says why it is not allowed. members must
// include their states.
func Remove(members []*clusterv1.Member, id string) (Removal, error) {
	i := slices.IndexFunc(members, func(m *clusterv1.Member) bool { return m.GetId() == id })
	if i < 0 {
		return Removal{}, fmt.Errorf("server %q is not a member; the members are %s", id, strings.Join(names(members), ", "))
	}
	rest := slices.Delete(slices.Clone(members), i, i+1)
	r := Removal{Server: members[i], Before: Of(members), After: Of(rest)}
	switch {
	case r.Before.Spare() < 0: // A removal is a write, and needs quorum.
		return r, fmt.Errorf("no server can be removed now: %s. Start the servers that are down, or see `muster server recover --help` if quorum is permanently lost", r.Before)
	case !r.Server.GetVoter():
	case r.After.All == 0 && len(rest) > 0:
		return r, fmt.Errorf("server %q is the only voter: replace it with another server (`muster member replace %s`)", id, id)
	case r.After.All == 0:
		return r, fmt.Errorf("server %q is the only voter: removing it would destroy the cluster", id)
	case r.After.Spare() < 0:
		return r, fmt.Errorf("removing server %q would lose quorum: of the other %d voters, %s did not respond; start the servers that are down, or remove lost servers first (`muster member remove %s`)",
			id, r.After.All, strings.Join(r.After.Silent, " and "), r.After.Silent[0])
	}
	return r, nil
}

// String describes the removal in sentences.
func (r Removal) String() string {
	name := r.Server.GetId()
	if !r.Server.GetVoter() {
		return fmt.Sprintf("Server %s does not vote, so removing it does not affect quorum.", name)
	}
	out := fmt.Sprintf("Currently, %s.\nWithout %s, %s.", r.Before, name, r.After)
	if r.After.All == 2 {
		out += "\nAdd another server soon (`muster token create --role server`)."
	}
	return out
}

func names(members []*clusterv1.Member) []string {
	out := make([]string, 0, len(members))
	for _, m := range members {
		out = append(out, m.GetId())
	}
	slices.Sort(out)
	return out
}
