package wait

// Notify wakes the goroutine that waits for signal, and never blocks. signal has a capacity of one, so a
// notification for a busy goroutine is kept, and additional notifications merge with it.
func Notify(signal chan<- struct{}) {
	select {
	case signal <- struct{}{}:
	default:
	}
}
