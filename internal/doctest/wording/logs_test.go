package wording_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// objectKeys lists the log keys that identify an object.
var objectKeys = strings.Fields(`address auditID bridge caller cidr client container definition device endpoint event file frontend
	group host identity image issuer KUBECONFIG leader lease log member name network node path peer place pod policy port
	promoted seeds series server servers service table token topic type uid user version volume webhook`)

// bound lists loggers that add an identifying key to every line: the files that use the logger, the
// key, and the file that adds it.
var bound = []struct{ files, key, by string }{
	{"agent/", "node", "agent/config.go"},
	{"agent/pod/", "pod", "agent/pod/worker.go"},
	{"agent/pod/podcertificate/", "pod", "agent/pod/worker.go"},
	{"internal/membership/join/renew.go", "user", "internal/membership/join/renew.go"},
	{"sdk/election/", "lease", "sdk/election/election.go"},
	{"sdk/informer/", "type", "sdk/informer/cache.go"},
	{"services/apiserver/internal/cluster/rotation/", "server", "services/apiserver/internal/cluster/rotation/service.go"},
	{"services/apiserver/internal/store/replica/", "member", "services/apiserver/internal/store/replica/config.go"},
}

// processWide lists the prefixes of messages about the process that writes them, or about its work
// on all objects.
var processWide = []string{
	"this process did not run: the machine was paused, or is short of CPU time or memory",
	"configuration may not work",
	// The process starts, waits, fails or stops.
	"panic", "vitals", "systemd notification", "component failed", "not ready", "serving", "node is waiting for its server",
	"machine address changed", "server was removed", "machine is shutting down", "graceful pod termination failed",
	"gossip leave", "gossip timeouts adjusted", "client certificate rejected",
	// Its own files and settings.
	"added names to the server certificate", "admin kubeconfig", "saving the server list", "the load balancer pool is unused",
	// Its watches.
	"address change subscription", "node liveness watch", "ingress configuration watch", "Gateway API CRD watch",
	"garbage collector: API discovery",
	// Its cluster-wide work.
	"deleting expired objects", "default FlowSchema reconciliation", "local APIService reconciliation", "ClusterRole aggregation",
}

// singleObject matches a message about a single object that the node's name does not identify.
var singleObject = regexp.MustCompile(`\b(?:a|an|sync) (pod|container|volume|image|service|webhook)\b`)

func TestLogLinesNameTheirObjects(t *testing.T) {
	s := loadSource(t)
	for _, b := range bound {
		if !slices.Contains(s.bound[b.by], b.key) {
			t.Errorf("%s no longer adds the key %q to a logger: update the list named bound", b.by, b.key)
		}
	}
	used := map[string]bool{}
	for _, line := range s.lines {
		keys := slices.Clone(line.keys)
		for _, b := range bound {
			if strings.HasPrefix(line.file, b.files) {
				keys = append(keys, b.key)
			}
		}
		found := singleObject.FindStringSubmatch(line.message)
		if found != nil && !slices.Contains(keys, found[1]) && !slices.Contains(keys, "log") && !slices.Contains(keys, "container") {
			t.Errorf("%s: %q does not say which %s: add the key %q", line.at, line.message, found[1], found[1])
		}
		if slices.ContainsFunc(keys, func(key string) bool { return slices.Contains(objectKeys, key) }) {
			continue
		}
		if i := slices.IndexFunc(processWide, func(begin string) bool { return strings.HasPrefix(line.message, begin) }); i >= 0 {
			used[processWide[i]] = true
			continue
		}
		t.Errorf("%s: %q names no object. Add a key such as server, pod or path. If one of its keys %q names the object, add that key to "+
			"objectKeys in internal/doctest/wording/logs_test.go. If the line is about the process, add it to processWide",
			line.at, line.message, line.keys)
	}
	for _, begin := range processWide {
		if !used[begin] {
			t.Errorf("no line needs %q in the list processWide: remove it", begin)
		}
	}
}
