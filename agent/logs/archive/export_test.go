package archive

// Sweep runs one sweep.
func (a *Archive) Sweep() { a.sweep(nil) }

// CompressAll compresses the waiting files without pauses.
func (a *Archive) CompressAll() {
	var p packer
	for f, ok := a.dequeue(); ok; f, ok = a.dequeue() {
		a.report(a.compress(f, &p))
	}
}
