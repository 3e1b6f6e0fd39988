package ingressconfig

import "github.com/musterhq/muster/internal/bounded"

// maxInstructions limits the size of a regular expression, because every proxy compiles those of all routes.
const maxInstructions = 2000

// CheckRegex returns an error if a user's regular expression is invalid or too large for the proxies.
func CheckRegex(expression string) error { return bounded.CheckRegexp(expression, maxInstructions) }
