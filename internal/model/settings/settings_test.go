package settings_test

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/settings"
)

const credentials = "backup-s3-credentials-file"

// cluster is a set of servers that publish their flags through the stored objects.
type cluster struct {
	set, files settings.Objects
	servers    map[string]settings.Own
}

func newCluster(flags map[string]settings.Values) *cluster {
	c := &cluster{servers: map[string]settings.Own{}}
	for name, values := range flags {
		c.servers[name] = settings.Own{Name: name, Installation: name, Flags: values}
	}
	c.settle()
	return c
}

func (c *cluster) stored() settings.Stored { return settings.Read(c.set, c.files) }

func (c *cluster) store(changed []settings.Object) {
	for _, obj := range changed {
		to := &c.files
		if obj.GetName() == settings.Name {
			to = &c.set
		}
		if configMap, ok := obj.(*corev1.ConfigMap); ok {
			to.ConfigMap = configMap
		} else {
			to.Secret, _ = obj.(*corev1.Secret)
		}
	}
}

// settle lets the servers publish until none has anything to write.
func (c *cluster) settle() {
	members := slices.Sorted(maps.Keys(c.servers))
	for range 10 {
		writes := 0
		for _, name := range members {
			changed := c.files.Write(settings.FilesName, c.stored().Publish(c.servers[name], members).FileEntries())
			c.store(changed)
			writes += len(changed)
		}
		if writes == 0 {
			return
		}
	}
	panic("the servers keep writing")
}

func (c *cluster) start(name, installation string, flags settings.Values) {
	c.servers[name] = settings.Own{Name: name, Installation: installation, Flags: flags}
	c.settle()
}

func (c *cluster) remove(name string) {
	delete(c.servers, name)
	c.settle()
}

func (c *cluster) update(set settings.Values, unset ...string) {
	c.store(settings.Update(c.set, c.files, set, unset))
	c.settle()
}

// checkBucket checks the destination that the cluster gives a server. An empty location means none.
func (c *cluster) checkBucket(t *testing.T, server, location, secret string) {
	t.Helper()
	overrides, _ := c.stored().Overrides(c.servers[server].Flags)
	got := settings.Or(overrides.BackupDestination, settings.Destination{})
	if got.Location != location || got.Credentials != secret {
		t.Errorf("%s gets %+v, want %q with the credentials %q", server, got, location, secret)
	}
}

func (c *cluster) checkDiffering(t *testing.T, want ...string) {
	t.Helper()
	var got []string
	for _, key := range c.stored().Differing() {
		got = append(got, key.Name)
	}
	if !slices.Equal(got, want) {
		t.Errorf("the differing keys are %q, want %q", got, want)
	}
}

func bucket(name string) settings.Values {
	return settings.Values{settings.BackupTo: "s3://" + name, credentials: "key of " + name}
}

func TestFlagsOutliveTheirServers(t *testing.T) {
	c := newCluster(map[string]settings.Values{"a": bucket("old"), "b": bucket("old")})
	c.checkBucket(t, "a", "", "")
	c.start("c", "c", nil)
	c.remove("b")
	c.start("a", "reinstalled", nil)
	c.checkBucket(t, "a", "s3://old", "key of old")
	c.checkBucket(t, "c", "s3://old", "key of old")
	c.checkDiffering(t)
	for name, value := range c.files.ConfigMap.Data {
		if strings.Contains(value, "key of") {
			t.Errorf("the ConfigMap has the credentials in %s", name)
		}
	}
}

func TestUpgradeChangesNoServer(t *testing.T) {
	c := newCluster(map[string]settings.Values{"a": bucket("old"), "b": {"backup-every": "60m", "tls-san": "b.example"}})
	c.checkBucket(t, "b", "", "")
	c.checkDiffering(t, settings.BackupTo)
}

func TestCopyFollowsTheFiles(t *testing.T) {
	c := newCluster(map[string]settings.Values{"a": bucket("old"), "b": bucket("old")})
	c.start("c", "c", nil)
	c.start("a", "a", bucket("new"))
	c.checkBucket(t, "c", "s3://old", "key of old")
	c.checkDiffering(t, settings.BackupTo)
	c.start("b", "b", bucket("new"))
	c.checkBucket(t, "c", "s3://new", "key of new")
	c.checkDiffering(t)
	c.start("a", "a", nil)
	c.checkBucket(t, "a", "s3://new", "key of new")
	c.start("b", "b", nil)
	c.checkBucket(t, "c", "", "")
}

func TestAdministratorWins(t *testing.T) {
	c := newCluster(map[string]settings.Values{"a": bucket("old")})
	c.start("b", "b", nil)
	c.update(bucket("new"))
	c.checkBucket(t, "a", "s3://new", "key of new")
	key, _ := settings.Lookup(settings.BackupTo)
	if got := c.stored().Ignoring(key); !slices.Equal(got, []string{"a"}) {
		t.Errorf("the servers with an ignored flag are %q, want a", got)
	}
	c.update(settings.Values{settings.BackupTo: "/mnt/backups"})
	c.checkBucket(t, "b", "/mnt/backups", "")
	c.update(nil, settings.BackupTo)
	c.checkBucket(t, "b", "", "")
	c.checkDiffering(t, settings.BackupTo)
}

func TestUnsetRemovesACopy(t *testing.T) {
	c := newCluster(map[string]settings.Values{"a": bucket("old")})
	c.start("b", "b", nil)
	c.remove("a")
	c.update(nil, settings.BackupTo)
	c.checkBucket(t, "b", "", "")
}

func TestCheck(t *testing.T) {
	for want, c := range map[string]struct {
		values   settings.Values
		inSecret bool
	}{
		"not a cluster setting":    {values: settings.Values{"data-dir": "/"}},
		"belongs in the Secret":    {values: bucket("b")},
		"belongs in the ConfigMap": {values: bucket("b"), inSecret: true},
		"only together with":       {values: settings.Values{"backup-s3-region": "eu"}},
		"must be a duration":       {values: settings.Values{"backup-every": "daily"}},
		"must be a port":           {values: settings.Values{"dashboard-port": "70000"}},
	} {
		if _, err := settings.Check(c.values, nil, c.inSecret); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: got %v, want %q", c.values, err, want)
		}
	}
	before := settings.Values{"backup-keep": "3"}
	changed, err := settings.Check(settings.Values{"backup-keep": "3", "backup-every": "1h"}, before, false)
	if err != nil || changed.BackupKeep != nil || settings.Or(changed.BackupEvery, 0) != time.Hour {
		t.Errorf("got %+v and %v, want only the interval", changed, err)
	}
}

func isClosed(signal <-chan struct{}) bool {
	select {
	case <-signal:
		return true
	default:
		return false
	}
}

func TestLiveSignalsOnlyChanges(t *testing.T) {
	live := settings.NewLive()
	changed := live.Changed()
	_, failed := live.Failures()
	live.Set(settings.Overrides{})
	live.Fail("disable", nil)
	if isClosed(changed) || isClosed(failed) {
		t.Fatal("a signal came without a change")
	}
	live.Set(settings.Overrides{BackupKeep: new(3)})
	live.Fail("disable", errors.New("unknown"))
	failures, _ := live.Failures()
	if !isClosed(changed) || !isClosed(failed) || failures["disable"] != "unknown" {
		t.Errorf("a change was not signalled; the failures are %v", failures)
	}
}

func TestTypedValuesAreStoredInGoSyntax(t *testing.T) {
	for _, c := range []struct{ key, typed, stored string }{
		{"backup-every", "1d", "24h"},
		{"backup-every", "90m", "90m"},
		{"raise-level-after", "2 days", "48h"},
		{"raise-level-after", "0", "0"},
		{"remove-dead-after", "1d30m", "24h30m0s"},
		{"backup-volumes", "yes", "true"},
		{"seccomp-default", "Off", "false"},
		{"backup-keep", " 010", "10"},
		{"dashboard-port", "“8443”", "8443"},
		{"disable", "“ingress”, “load-balancer”", "ingress,load-balancer"},
		{"tls-san", "a.example, b.example", "a.example, b.example"},
		{"overlay", "vxlan ", "vxlan"},
		{"authentication-config", " yes\n", " yes\n"},
	} {
		typed := settings.Values{c.key: c.typed}
		if _, err := settings.Parse(typed); err != nil {
			t.Errorf("%q: %v", c.typed, err)
		}
		written := settings.Update(settings.Objects{}, settings.Objects{}, typed, nil)
		stored := written[0].(*corev1.ConfigMap).Data
		_, err := settings.Check(stored, nil, false)
		if err != nil || stored[c.key] != c.stored {
			t.Errorf("%q is stored as %q, want %q: %v", c.typed, stored[c.key], c.stored, err)
		}
	}
	if _, err := settings.Check(settings.Values{"backup-every": "1d"}, nil, false); err == nil {
		t.Error("the cluster can store a value that is not in Go's syntax")
	}
}
