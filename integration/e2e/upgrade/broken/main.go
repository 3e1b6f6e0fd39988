// Command broken stands for a version of Muster that looks right, and does not work: 9.0.1 crashes
// at once, and any other hangs.
package main

import (
	"fmt"
	"os"
	"os/signal"
	"syscall"
)

// version is set by the linker.
var version string

func main() {
	switch {
	case len(os.Args) > 1 && os.Args[1] == "version":
		fmt.Println("muster", version)
	case version == "9.0.1":
		panic("broken on purpose")
	default:
		end := make(chan os.Signal, 1)
		signal.Notify(end, syscall.SIGTERM)
		<-end
	}
}
