package settings

import "maps"

// Own is what a server knows about itself.
type Own struct {
	Name, Installation string
	// Flags has the contents of the files.
	Flags    Values
	Failures map[string]string
}

// Publish returns the stored settings with a server's current record, and without the records of former members.
//
// A flag is first copied when all members have it with the same value, so that the copy changes no member's behaviour.
// From then on, the copy follows the members that have the flag, whenever they agree. The copy ends when the last of them
// drops the flag, but not when the last of them leaves the cluster.
func (s Stored) Publish(own Own, members []string) Stored {
	next := s.Among(members)
	next.Copied = Values{}
	maps.Copy(next.Copied, s.Copied)
	record := Server{Installation: own.Installation, Flags: own.Flags.Digested(), Failures: own.Failures}
	next.Servers[own.Name] = record
	before := s.Servers[own.Name]
	for _, key := range Keys() {
		if key.With != "" {
			continue
		}
		holders, agree := next.holders(key.Name, record.Flags)
		dropped := before.Installation == own.Installation && before.Flags.Has(key.Name) && holders == 0
		follows := next.Copied.Has(key.Name) || holders == len(members)
		copies := own.Flags.Has(key.Name) && agree && follows
		switch {
		case dropped, s.Set.Has(key.Name): // A copy would return when the administrator unsets the key.
			next.Copied.replace(key.Name, nil)
		case copies && !equal(key.Name, next.Copied.Digested(), record.Flags):
			next.Copied.replace(key.Name, own.Flags)
		}
	}
	return next
}

// holders counts the servers that have a flag, and reports whether all of them have the given value.
func (s Stored) holders(unit string, flags Values) (count int, agree bool) {
	agree = true
	for _, server := range s.Servers {
		if server.Flags.Has(unit) {
			count++
			agree = agree && equal(unit, server.Flags, flags)
		}
	}
	return count, agree
}
