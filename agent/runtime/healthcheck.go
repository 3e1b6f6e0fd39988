package runtime

import "time"

// Healthcheck is a health check with Docker's rules.
type Healthcheck struct {
	// Command is empty if the image has no check, or if the container's readiness probe uses the network.
	Command       []string      `json:"command,omitempty"`
	Interval      time.Duration `json:"interval"`
	Timeout       time.Duration `json:"timeout"`
	StartPeriod   time.Duration `json:"startPeriod"`
	StartInterval time.Duration `json:"startInterval"`
	Retries       int           `json:"retries"`
	// ExposesTCP is true if the image declares a TCP port with EXPOSE.
	ExposesTCP bool `json:"exposesTCP,omitempty"`
}
