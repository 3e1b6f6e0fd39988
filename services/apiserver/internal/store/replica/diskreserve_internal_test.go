package replica

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

func TestAssessDisks(t *testing.T) {
	const room, full, silent = "room", "full", "silent"
	for name, c := range map[string]struct {
		voters     []string // m1, which leads, m2, ...
		fullVoters []string
		target     string
	}{
		"all have room":                          {[]string{room, room, room}, nil, ""},
		"a follower is full":                     {[]string{room, full, room}, nil, ""},
		"a follower is silent":                   {[]string{room, silent, room}, nil, ""},
		"a majority is silent":                   {[]string{room, silent, silent}, nil, ""},
		"the leader is full":                     {[]string{full, room, room}, []string{"m1"}, "m2"},
		"the leader is full, the next is silent": {[]string{full, silent, room, room}, []string{"m1"}, ""},
		"of five two are full":                   {[]string{full, full, room, room, room}, []string{"m1", "m2"}, "m3"},
		"both followers are full":                {[]string{room, full, full}, []string{"m2", "m3"}, ""},
		"one is full and one silent":             {[]string{room, full, silent}, []string{"m2"}, ""},
		"one has room":                           {[]string{full, full, room}, []string{"m1", "m2"}, ""},
		"all are full":                           {[]string{full, full, full}, []string{"m1", "m2", "m3"}, ""},
		"alone, and full":                        {[]string{full}, []string{"m1"}, ""},
		"alone":                                  {[]string{room}, nil, ""},
	} {
		var voters []Member
		found := map[string]*clusterv1.StatusResponse{}
		for i, v := range c.voters {
			id := "m" + string(rune('1'+i))
			voters = append(voters, Member{ID: id, Voter: true})
			if v != silent {
				found[id] = &clusterv1.StatusResponse{DiskFull: v == full}
			}
		}
		if fullVoters, target := assessDisks("m1", voters, found); !slices.Equal(fullVoters, c.fullVoters) || target != c.target {
			t.Errorf("%s: %v, and %q is the target", name, fullVoters, target)
		}
	}
}

// What a leader refuses for want of room is the same error on the member that
// forwarded it, and says the same.
func TestDiskFullErrorIsForwarded(t *testing.T) {
	reason := "less than 96 MiB are left"
	here := (&shortage{reason: reason}).rejection(errors.New("so it is rejected"))
	there := asStatus(here)
	for _, err := range []error{here, there} {
		if !isDiskFull(err) || !errors.Is(asDiskFull(err), ErrDiskFull) || asDiskFull(err).Error() != here.Error() || !strings.Contains(here.Error(), reason) {
			t.Errorf("%v became %v", err, asDiskFull(err))
		}
	}
	for _, err := range []error{errNotLeader, asStatus(errNotLeader), asStatus(ErrDamaged)} {
		if isDiskFull(err) {
			t.Errorf("%v is taken for a want of room", err)
		}
	}
}

func TestOnlyASoleMemberWithAmpleSpaceChecksLessOften(t *testing.T) {
	for _, c := range []struct {
		free    uint64
		members int
		want    time.Duration
	}{{0, 1, checkInterval}, {1 << 30, 1, checkInterval}, {5 << 30, 1, 2 * time.Second}, {1 << 63, 1, maxCheckInterval}, {1 << 40, 3, checkInterval}} {
		if got := nextCheck(c.free, c.members); got != c.want {
			t.Errorf("%d bytes and %d members: %v, want %v", c.free, c.members, got, c.want)
		}
	}
}
