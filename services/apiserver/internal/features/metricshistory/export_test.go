package metricshistory

// MarkRecorded declares that the store has the placements of all current pods.
func (h *History) MarkRecorded() { h.recorded.Store(h.view().Revision()) }
