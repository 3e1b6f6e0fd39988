package settings

import (
	"maps"
	"slices"

	"github.com/musterhq/muster/internal/model/clusternetwork"
)

// Defaults returns the default of each flag whose default is not empty. An unset backup-keep means more than a number.
func Defaults() Values {
	return Values{
		"backup-every":                         "1h",
		"backup-verify-mib":                    "1024",
		"backup-volumes":                       "true",
		"dashboard-issuer":                     "letsencrypt",
		"dashboard-port":                       "6441",
		"default-not-ready-toleration-seconds": "300",
		Overlay:                                clusternetwork.OverlayWireGuard,
		"raise-level-after":                    "24h",
		"remove-dead-after":                    "10m",
		"seccomp-default":                      "true",
		"terminated-pod-gc-threshold":          "12500",
	}
}

// Use is a value of a key, and the servers on which it applies.
type Use struct {
	// Values has the key and the keys that go with it, with digests for files.
	Values  Values
	Source  Source
	Servers []string
}

// Uses returns the different values of a key on the servers that have a record. Servers may have different credentials
// for one destination, so those do not count.
func (s Stored) Uses(key Key) (uses []Use) {
	for _, name := range slices.Sorted(maps.Keys(s.Servers)) {
		use := s.useOn(key, s.Servers[name].Flags)
		i := slices.IndexFunc(uses, func(other Use) bool { return equal(key.unit(), other.Values.public(), use.Values.public()) })
		if i < 0 {
			i = len(uses)
			uses = append(uses, use)
		}
		uses[i].Servers = append(uses[i].Servers, name)
	}
	if len(uses) == 0 {
		return []Use{s.useOn(key, nil)}
	}
	return uses
}

func (s Stored) useOn(key Key, flags Values) Use {
	use := Use{Values: Values{}, Source: s.Source(key, flags)}
	from := map[Source]Values{Administrator: s.Set.Digested(), Flag: flags, Copy: s.Copied.Digested(), Default: Defaults()}
	use.Values.replace(key.unit(), from[use.Source])
	return use
}

// public returns the values without the secret keys, and without those that are empty.
func (v Values) public() Values {
	public, _ := v.split()
	maps.DeleteFunc(public, func(_, value string) bool { return value == "" })
	return public
}

// Differing returns the keys that should have one value, but have several.
func (s Stored) Differing() []Key {
	return slices.DeleteFunc(Keys(), func(key Key) bool { return key.With != "" || key.MayDiffer || len(s.Uses(key)) < 2 })
}

// Ignoring returns the servers whose own flag has no effect, because an administrator has set another value.
func (s Stored) Ignoring(key Key) (servers []string) {
	if key.With != "" || key.MayDiffer || !s.Set.Has(key.Name) {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(s.Servers)) {
		flags := s.Servers[name].Flags
		if flags.Has(key.Name) && !equal(key.Name, flags.public(), s.Set.Digested().public()) {
			servers = append(servers, name)
		}
	}
	return servers
}

// Among returns the settings without the records of former members.
func (s Stored) Among(members []string) Stored {
	servers := map[string]Server{}
	for name, record := range s.Servers {
		if slices.Contains(members, name) {
			servers[name] = record
		}
	}
	s.Servers = servers
	return s
}
