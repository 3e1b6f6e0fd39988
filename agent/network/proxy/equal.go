package proxy

import "slices"

// Equal reports whether both services result in the same kernel rules.
func (s *Service) Equal(o *Service) bool {
	return s.Name == o.Name && s.Protocol == o.Protocol && s.ClusterIP == o.ClusterIP && s.Port == o.Port && s.NodePort == o.NodePort &&
		s.Affinity == o.Affinity && s.Remote == o.Remote && s.PreserveSource == o.PreserveSource && s.Silent == o.Silent && s.Inside == o.Inside &&
		equal(s.External, o.External) && equal(s.Endpoints, o.Endpoints) && equal(s.Draining, o.Draining)
}

// equal compares slices, with a shortcut for identical ones, as a Cache returns for unchanged Services.
func equal[T comparable](a, b []T) bool {
	return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0] || slices.Equal(a, b))
}

// Changes reduces both rules to the services that differ, and those with the same names.
func Changes(old, now Rules) (before, after Rules) {
	if !slices.Equal(old.NodeAddresses, now.NodeAddresses) {
		return old, now // Every node port has moved.
	}
	names := map[string]bool{}
	for was, is := old.Services, now.Services; len(was) > 0 || len(is) > 0; {
		order := 0
		switch {
		case len(is) == 0:
			order = -1
		case len(was) == 0:
			order = 1
		case was[0].Equal(&is[0]):
			was, is = was[1:], is[1:]
			continue
		default:
			order = compareServices(was[0], is[0])
		}
		if order <= 0 {
			names[was[0].Name], was = true, was[1:]
		}
		if order >= 0 {
			names[is[0].Name], is = true, is[1:]
		}
	}
	named := func(r Rules) Rules {
		all := r.Services
		r.Services = nil
		for i := range all {
			if names[all[i].Name] {
				r.Services = append(r.Services, all[i])
			}
		}
		return r
	}
	return named(old), named(now)
}
