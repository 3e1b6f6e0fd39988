// Command gensuites generates scripts/suites.mk and the manual's tables from integration/suites.yaml.
package main

import (
	"fmt"
	"os"

	"github.com/musterhq/muster/integration/suites"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: gensuites REPOSITORY")
		os.Exit(2)
	}
	if err := suites.Generate(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, "gensuites:", err)
		os.Exit(1)
	}
}
