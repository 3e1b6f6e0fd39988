package ingressconfig

import "github.com/musterhq/muster/internal/bounded"

// maxInstructions limits the size of a regular expression, because every proxy compiles those of all routes.
// v0.5.0 accepted 1,000 characters and did not count groups or operators. This limit leaves four of those for each character.
const maxInstructions = 5000

// CheckRegex returns an error if a user's regular expression is invalid or too large for the proxies.
func CheckRegex(expression string) error { return bounded.CheckRegexp(expression, maxInstructions) }
