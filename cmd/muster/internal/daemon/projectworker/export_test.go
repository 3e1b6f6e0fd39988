package projectworker

// These are for the tests of the confinement.
var (
	Confine          = confine
	DropCapabilities = dropCapabilities
	LandlockABI      = landlockABI
)
