package core

// scorer scores nodes for one pod. It identifies a node by its index in nodes.
type scorer struct {
	pod             *Pod
	nodes           []*Node // all nodes, feasible or not
	affinityWeights *affinityWeights
	spreadScorer    *spreadScorer
	images          locality
	claims          []claimScores // see scoreClaims
	extremes        extremes      // set by choose
}

func newScorer(p *Pod, nodes []*Node) *scorer {
	return &scorer{pod: p, nodes: nodes, affinityWeights: newAffinityWeights(p, nodes), spreadScorer: newSpreadScorer(p, nodes), images: newLocality(p, nodes)}
}

// candidate is a feasible node. It may represent further nodes with the same rating and a worse rank.
type candidate struct {
	rank
	rating rating
	nodes  int // how many nodes it represents, including itself
}

// rank orders nodes by a score, then by their number of pods, then by name.
type rank struct {
	node  int
	score int64
	pods  int64
}

func (r rank) before(o rank) bool {
	if r.score != o.score {
		return r.score > o.score
	}
	if r.pods != o.pods {
		return r.pods < o.pods
	}
	return r.node < o.node
}

// local returns the scores that need no normalization.
func (s *scorer) local(node int) scores {
	n := s.nodes[node]
	return scores{leastAllocated: leastAllocated(s.pod, n), balanced: balancedAllocation(s.pod, n), images: s.images.score(n)}
}

// rank ranks a node by its local scores.
func (s *scorer) rank(node int) rank {
	local := s.local(node)
	return rank{node: node, score: local.total(), pods: s.nodes[node].requested.Pods}
}

// rate returns a node's rating without its spread count, which depends on which nodes are feasible.
func (s *scorer) rate(node int) rating {
	p, n := s.pod, s.nodes[node]
	return rating{taints: untoleratedPreferences(p, n), nodeAffinity: preferredNodeAffinity(p, n), podAffinity: s.affinityWeights.of(n)}
}

// choose completes the candidates' ratings and returns the best node. There must be a candidate.
func (s *scorer) choose(all []candidate) int {
	s.spreadScorer.weigh(all)
	for i := range all {
		r := &all[i].rating
		r.spreadCount = s.spreadScorer.spreadCount(all[i].node)
		if i == 0 {
			s.extremes = extremes{*r, *r}
		}
		s.extremes.add(*r)
	}
	var best rank
	var normalized scores
	for i := range all {
		c := &all[i]
		if i == 0 || c.rating != all[i-1].rating {
			s.extremes.normalize(c.rating, &normalized)
		}
		r := c.rank
		r.score += normalized.total()
		if i == 0 || r.before(best) {
			best = r
		}
	}
	return best.node
}

// scores returns all scores of a candidate that choose has seen.
func (s *scorer) scores(c candidate) scores {
	out := s.local(c.node)
	s.extremes.normalize(c.rating, &out)
	return out
}
