package localvolume

// Partition divides volumes into groups. Two volumes are in one group if they have a link in common, such as a
// pod, or if other volumes connect them. The groups and their volumes keep the order of the input.
func Partition[V any, L comparable](volumes []V, links func(V) []L) (groups [][]V) {
	// parent is a union-find forest, in which each root is the first volume of its group.
	parent := make([]int, len(volumes))
	holder := map[L]int{}
	root := func(i int) int {
		for ; parent[i] != i; i = parent[i] {
			parent[i] = parent[parent[i]]
		}
		return i
	}
	for i, v := range volumes {
		parent[i] = i
		for _, link := range links(v) {
			if other, ok := holder[link]; ok {
				a := root(i)
				b := root(other)
				parent[max(a, b)] = min(a, b)
			}
			holder[link] = i
		}
	}
	position := make([]int, len(volumes))
	for i, v := range volumes {
		if root(i) == i {
			position[i] = len(groups)
			groups = append(groups, nil)
		}
		at := position[root(i)]
		groups[at] = append(groups[at], v)
	}
	return groups
}
