package replica

// Overwriting must be called before a volume's directory is replaced at a user's request. The lineage continues, so the
// standby follows as if a pod had rewritten the files. If the data was lost, the standby's copy may be the last one,
// and Overwriting is Replacing.
func (n *Node) Overwriting(handle string) error {
	if n.Intact(handle) != nil {
		return n.Replacing(handle)
	}
	if !n.records.get(handle).hasLive() {
		return nil
	}
	return n.records.update(func(all map[string]Record) error {
		if r := all[handle]; r.hasLive() {
			r.Live.Directory = ""
			all[handle] = r
		}
		return nil
	})
}
