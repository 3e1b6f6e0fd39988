package upgradestatus_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/order"
	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/upgradestatus"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

func TestAdvance(t *testing.T) {
	o := order.Order{Serial: 2, Servers: []string{"s1"}, Nodes: []string{"n1"}, Timeout: time.Minute}
	says := func(serial int64, state upgradestatus.State) *upgradestatus.Report {
		return &upgradestatus.Report{Serial: serial, State: state, Detail: "why"}
	}
	late := upgradestatus.TurnTimeout(o.Timeout) + time.Second
	for _, test := range []struct {
		name   string
		next   int
		report *upgradestatus.Report
		after  time.Duration
		want   string
	}{
		{"it tries", 0, says(2, upgradestatus.Trying), time.Minute, "running 0 "},
		{"it is healthy", 0, says(2, upgradestatus.Reached), late, "running 1 "},
		{"of the order before", 0, says(1, upgradestatus.Reached), 0, "running 0 "},
		{"it has left", 1, nil, 0, "running 2 "},
		{"it fails", 1, says(2, upgradestatus.Failed), 0, "stopped 1 n1: why"},
		{"it waits too long", 0, says(2, upgradestatus.Waiting), late, "stopped 0 s1 did not finish within 12m0s: why"},
		{"it is silent", 0, says(1, upgradestatus.Failed), late, "stopped 0 s1 did not finish within 12m0s: its muster-upgrade service is not responding"},
		{"nobody is left", 2, nil, 0, "done 2 "},
	} {
		begun := time.Unix(1e9, 0)
		p := upgradestatus.Progress{Phase: upgradestatus.Running, Next: test.next, Since: begun}.Advance(o, test.report, begun.Add(test.after))
		if got := fmt.Sprintf("%s %d %s", p.Phase, p.Next, p.Reason); got != test.want {
			t.Errorf("%s: %q, want %q", test.name, got, test.want)
		}
	}
}

func TestRestartKeepsQuorum(t *testing.T) {
	// A letter for each server, the first being the one to restart: a healthy voter, a sick one, or one without a vote.
	for servers, want := range map[string]bool{
		"h": true, "hh": true, "hs": false, "hn": true, "hhh": true, "hhs": false, "shh": true, "hhsn": false,
		"nhs": true, "hhhs": false, "hhhhs": true, "hhhss": false,
	} {
		var members []*clusterv1.Member
		for i, kind := range servers {
			m := &clusterv1.Member{Id: fmt.Sprint(i), Voter: kind != 'n', State: clusterv1.MemberState_MEMBER_STATE_HEALTHY}
			if kind == 's' {
				m.State = clusterv1.MemberState_MEMBER_STATE_CATCHING_UP
			}
			members = append(members, m)
		}
		if err := upgradestatus.MayRestart("0", members); (err == nil) != want {
			t.Errorf("%s: %v", servers, err)
		}
	}
}

func TestNodesFollowTheServers(t *testing.T) {
	two, three := &clusterv1.Member{Version: "v2"}, &clusterv1.Member{Version: "v3"}
	for name, test := range map[string]struct {
		serial int64
		server *clusterv1.Member
		want   bool
	}{
		"a package after the servers": {0, three, true},
		"a package before a server":   {0, two, false},
		"a turn of an order":          {1, two, true},
	} {
		err := upgradestatus.MayFollow(upgradestatus.Attempt{Serial: test.serial, Target: "3"}, []*clusterv1.Member{three, test.server})
		if (err == nil) != test.want {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestChoose(t *testing.T) {
	at := func(version, arch string) upgradestatus.Report {
		return upgradestatus.Report{Version: version, Arch: arch}
	}
	machines := []upgradestatus.Machine{
		{Name: "s1", Server: true, Healthy: true, Report: at("2", "amd64")}, {Name: "s2", Server: true, Healthy: true, Report: at("1", "amd64")},
		{Name: "n1", Healthy: true, Report: at("1", "amd64")}, {Name: "arm", Healthy: true, Report: at("1", "arm64")},
		{Name: "down", Report: at("1", "amd64")}, {Name: "bare", Healthy: true, Runs: "v1"}, {Name: "sick", Report: at("2", "amd64")},
	}
	for want, o := range map[string]order.Order{
		"[{s2 true} {n1 false}]":                {Skip: []string{"arm", "down", "bare"}},
		"[{s2 true}]":                           {Only: []string{"s1", "s2"}},
		"[{sick false} {s1 true}]":              {Back: true},
		"specify a binary for arm64":            {},
		"down is not healthy":                   {},
		"bare has no upgrader":                  {},
		"n1 would be upgraded before server s2": {Only: []string{"n1"}},
		`no machine "n9"`:                       {Skip: []string{"n9"}},
	} {
		o.Version, o.Binaries = "2", map[string]order.Binary{"amd64": {}}
		err := upgradestatus.Choose(&o, machines)
		got := fmt.Sprint(o.Turns())
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s, want %s", got, want)
		}
	}
}
