package host

import (
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/internal/model/settings"
)

func TestSettingsHaveTheDefaultsOfTheirFlags(t *testing.T) {
	flags := newServer().Flags()
	for _, key := range settings.Keys() {
		if flags.Lookup(key.Name) == nil {
			t.Errorf("the server has no flag %s", key.Name)
		}
	}
	for name, value := range settings.Defaults() {
		flag := flags.Lookup(name).DefValue
		if flag == "" { // Only the help names the default.
			continue
		}
		got, _ := settings.Parse(settings.Values{name: value})
		want, err := settings.Parse(settings.Values{name: flag})
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("the default of %s is %q, but its flag has %q", name, value, flag)
		}
	}
}

func TestSharedFlags(t *testing.T) {
	file := filepath.Join(t.TempDir(), "credentials")
	if err := os.WriteFile(file, []byte("secret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	flags := newServer().Flags()
	err := flags.Parse([]string{
		"--name=first", "--disable=ingress", "--disable=load-balancer", "--load-balancer-pool=10.0.0.8/30", "--backup-s3-credentials-file=" + file,
		"--default-unreachable-toleration-seconds=30",
	})
	if err != nil {
		t.Fatal(err)
	}
	want := settings.Values{
		"disable": "ingress,load-balancer", "load-balancer-pool": "10.0.0.8/30", "backup-s3-credentials-file": "secret\n",
		"default-unreachable-toleration-seconds": "30",
	}
	if got, err := sharedFlags(flags); err != nil || !maps.Equal(got, want) {
		t.Errorf("got %v and %v, want %v", got, err, want)
	}
}

func TestSettingsAndFlagsAgreeOnTypedValues(t *testing.T) {
	typed := map[string][]string{"bool": {"yes", "OFF"}, "duration": {"1d", "2 hours"}, "int": {"010"}, "int64": {"010"}, "uint16": {"010"}}
	for _, key := range settings.Keys() {
		flags := newServer().Flags()
		flag := flags.Lookup(key.Name)
		for _, value := range typed[flag.Value.Type()] {
			if err := flags.Set(key.Name, cmdline.Canonical(flag, value)); err != nil {
				t.Fatal(err)
			}
			recorded := flag.Value.String()
			if err := key.Check(recorded); err != nil {
				t.Errorf("%s=%s is recorded as %q: %v", key.Name, value, recorded, err)
			}
			got, err := settings.Parse(settings.Values{settings.BackupTo: "", key.Name: value})
			want, _ := settings.Parse(settings.Values{settings.BackupTo: "", key.Name: recorded})
			if err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("%s=%s differs from the flag's %q: %v", key.Name, value, recorded, err)
			}
		}
	}
}
