package informer

// keySets maps the values of an index to the keys of their objects.
type keySets map[string]keySet

// keySet is a set that is not empty. Many values, such as a node's hostname, belong to one object, and the
// smallest map takes 400 bytes.
type keySet struct {
	only objectKey // valid if many is nil
	many map[objectKey]struct{}
}

func (sets keySets) add(k objectKey, values []string) {
	for _, v := range values {
		switch set, ok := sets[v]; {
		case !ok:
			sets[v] = keySet{only: k}
		case set.many != nil:
			set.many[k] = struct{}{}
		default:
			sets[v] = keySet{many: map[objectKey]struct{}{set.only: {}, k: {}}}
		}
	}
}

func (sets keySets) drop(k objectKey, values []string) {
	for _, v := range values {
		set := sets[v]
		delete(set.many, k)
		if len(set.many) == 0 && (set.many != nil || set.only == k) {
			delete(sets, v)
		}
	}
}

// each visits the keys of the objects that have a value.
func (sets keySets) each(value string, visit func(objectKey)) {
	set, ok := sets[value]
	if ok && set.many == nil {
		visit(set.only)
	}
	for k := range set.many {
		visit(k)
	}
}
