package api

import (
	"fmt"
	"time"

	"github.com/musterhq/muster/integration/bench/report"
)

// goals are the project's targets and the chart's titles, by figure.
var goals = map[string]report.Goal{
	"start":                         {Title: "First start"},
	"idle/rss":                      {Title: "Idle memory, RSS", Ratio: 6},
	"idle/cpu":                      {Title: "Idle CPU", Ratio: 10},
	"create":                        {Title: "Create ConfigMaps, 64 clients", Ratio: 5},
	"create/cpu":                    {Title: "Server CPU time per create", Ratio: 10},
	"list/pods=5000":                {Ratio: 10},
	"list/pods=5000/cached":         {Title: "List 5,000 pods from the cache", Ratio: 10},
	"bind/nodes=100":                {Title: "Create and bind pods, 100 nodes", Ratio: 10},
	"bind/nodes=100/rss":            {Ratio: 5},
	"deployment/nodes=100":          {Title: "Place 2,000 replicas, 100 nodes"},
	"bind/nodes=5000":               {Title: "Create and bind pods, 5,000 nodes", Ratio: 10},
	"bind/nodes=5000/rss":           {Title: "RSS after binding on 5,000 nodes", Ratio: 5},
	"growth/nodes=5000/rss":         {Limit: 1907}, // 2 GB
	"growth/nodes=5000/restart":     {Limit: 10},
	"agents/nodes=5000/api-p99":     {Limit: 1000},
	"agents/nodes=5000/startup-p99": {Limit: 5000},
}

// Suites returns the cases of each suite.
func Suites() map[string][]Case {
	return map[string][]Case{"comparison": comparisonCases(), "api": apiCases(), "growth": growthCases(), "overload": overloadCases()}
}

var (
	withKubernetes = []string{report.Kubernetes}
	withBoth       = []string{report.Kubernetes, report.Nomad}
)

func comparisonCases() []Case {
	return []Case{
		{Name: "start", Peers: withBoth, measure: startup},
		{Name: "idle", Peers: withBoth, measure: idle},
		{Name: "create", Peers: withKubernetes, measure: creates(asProtobuf, concurrency)},
		{Name: "list/pods=5000", Peers: withKubernetes, measure: lists(readList(asProtobuf, ""))},
		// Kubernetes serves this list from its watch cache. With a newer etcd, it would serve both from there.
		{Name: "list/pods=5000/cached", Peers: withKubernetes, measure: lists(readList(asProtobuf, "0"))},
		{Name: "bind/nodes=100", Peers: withBoth, shape: shape{simulated: 100}, measure: binds},
		// Nomad is much faster with one large job than with many small jobs.
		{Name: "deployment/nodes=100", Peers: []string{report.Nomad}, shape: shape{simulated: 100}, measure: deployment},
		{Name: "bind/nodes=5000", Peers: withKubernetes, shape: shape{simulated: 5000}, measure: binds},
	}
}

func apiCases() (all []Case) {
	add := func(name string, m measure) { all = append(all, Case{Name: name, Peers: withKubernetes, measure: m}) }
	for _, n := range []int{1, 16, 64, 256} {
		add(fmt.Sprintf("create/members=1/protobuf/callers=%d", n), creates(asProtobuf, n))
		add(fmt.Sprintf("create/members=1/json/callers=%d", n), creates(asJSON, n))
	}
	for _, n := range []int{1, 16, 64} {
		add(fmt.Sprintf("get/members=1/protobuf/callers=%d", n), gets(asProtobuf, n))
	}
	add("list/pods=5000/json", lists(readList(asJSON, "")))
	add("list/pods=5000/decoded", lists(decodeList(0)))
	add("list/pods=5000/decoded/limit=500", lists(decodeList(500)))
	add("create-to-watch/watchers=1", watches(1))
	add("create-to-watch/watchers=500", watches(500))
	add("deletecollection/pods=5000", deleteCollection)
	return append(all,
		Case{Name: "create/members=3/protobuf/callers=64", shape: shape{members: 3}, measure: creates(asProtobuf, 64)},
		Case{Name: "create/members=3/protobuf/callers=256", shape: shape{members: 3}, measure: creates(asProtobuf, 256)},
		Case{Name: "failover/members=3", shape: shape{members: 3}, alone: true, measure: failover},
		daemons(1000), jobs(1000, 100),
		Case{Name: "dev-up/members=3/nodes=2", shape: shape{members: 3, nodes: 2}, measure: startup},
		Case{Name: "node-gone", shape: shape{members: 1, nodes: 2}, once: true, measure: nodeGone},
	)
}

func growthCases() (all []Case) {
	for _, n := range []int{50, 500, 5000} {
		all = append(all,
			Case{Name: fmt.Sprintf("idle/nodes=%d", n), shape: shape{simulated: n}, alone: true, measure: idleAgents},
			Case{Name: fmt.Sprintf("growth/nodes=%d", n), shape: shape{simulated: n}, alone: true, measure: growth},
			Case{Name: fmt.Sprintf("agents/nodes=%d", n), shape: shape{simulated: n}, alone: true, measure: agents})
	}
	return all
}

// overloadCases share one cluster, so each also shows that the earlier triggers have left no damage.
func overloadCases() (all []Case) {
	add := func(name string, m measure) {
		all = append(all, Case{Name: name, shape: shape{simulated: 5000, ownDisk: true}, measure: m})
	}
	add("agents/nodes=5000", agents)
	add("recovery/restart-server", recovery(restartServer))
	add("recovery/restart-agents", recovery(restartAgents))
	for _, seconds := range []int{15, 60, 300} {
		add(fmt.Sprintf("recovery/stall=%ds", seconds), recovery(stall(time.Duration(seconds)*time.Second)))
	}
	add("recovery/slow-disk", recovery(slowDisk))
	add("recovery/greedy-client", recovery(greedyClient))
	return all
}
