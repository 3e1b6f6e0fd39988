package registry

// OrValue sets a field that has its zero value.
func OrValue[T comparable](field *T, value T) {
	var none T
	if *field == none {
		*field = value
	}
}

// OrDefault sets an optional field that is nil.
func OrDefault[T any](field **T, value T) {
	if *field == nil {
		*field = new(value) // &value would allocate for a field that is set, too.
	}
}
