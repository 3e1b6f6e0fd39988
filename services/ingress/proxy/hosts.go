package proxy

import (
	"cmp"
	"iter"
	"slices"
	"strings"
)

// key returns the map key of a host. *.example.com becomes .example.com, a suffix of the names that it matches.
func key(host string) string { return strings.TrimPrefix(host, "*") }

// keys yields the keys that match a name, most specific first, and whether the wildcard spans several labels.
func keys(name string) iter.Seq2[string, bool] {
	return func(yield func(string, bool) bool) {
		if name != "" && name[0] != '.' && !yield(name, false) {
			return
		}
		deep := false
		for i := 1; i < len(name); i++ {
			if name[i] == '.' {
				if !yield(name[i:], deep) {
					return
				}
				deep = true
			}
		}
		yield("", false)
	}
}

// hosts finds virtual hosts by name.
type hosts map[string][]*vhost

// rank orders virtual hosts with the same hostname. They differ in scope, or one is moving to another shard.
// All proxies must prefer the same one.
func rank(a, b *vhost) int {
	wild := func(s *vhost) int { return strings.Count(s.Scope, "*") }
	return cmp.Or(cmp.Compare(len(key(b.Scope)), len(key(a.Scope))), cmp.Compare(wild(a), wild(b)), cmp.Compare(a.shard, b.shard))
}

func (h hosts) add(s *vhost) {
	k := key(s.Host)
	h[k] = append(h[k], s)
	slices.SortStableFunc(h[k], rank)
}

func (h hosts) remove(s *vhost) {
	k := key(s.Host)
	h[k] = slices.DeleteFunc(h[k], func(other *vhost) bool { return other == s })
	if len(h[k]) == 0 {
		delete(h, k)
	}
}

// matching yields the virtual hosts for a name, most specific first.
func (h hosts) matching(name string) iter.Seq[*vhost] {
	return func(yield func(*vhost) bool) {
		for k, deep := range keys(name) {
			for _, s := range h[k] {
				if !(deep && s.OneLabel) && !yield(s) {
					return
				}
			}
		}
	}
}

func (h hosts) best(name string) *vhost {
	for s := range h.matching(name) {
		return s
	}
	return nil
}

// scopes has the hosts of each scope.
type scopes map[string]hosts

func (ss scopes) add(s *vhost) {
	k := key(s.Scope)
	if ss[k] == nil {
		ss[k] = hosts{}
	}
	ss[k].add(s)
}

func (ss scopes) remove(s *vhost) {
	k := key(s.Scope)
	ss[k].remove(s)
	if len(ss[k]) == 0 {
		delete(ss, k)
	}
}

// best returns nil if no scope matches a name.
func (ss scopes) best(name string) (string, hosts) {
	for k := range keys(name) {
		if h := ss[k]; h != nil {
			return k, h
		}
	}
	return "", nil
}
