package dev

import (
	"fmt"
	"io"
	"time"
)

// progress prints steps with the elapsed time.
type progress struct {
	out   io.Writer
	start time.Time
}

func (p *progress) printf(format string, args ...any) {
	_, _ = fmt.Fprintf(p.out, "%5.1fs  %s\n", time.Since(p.start).Seconds(), fmt.Sprintf(format, args...))
}

func (c *Cluster) printNextSteps(out io.Writer) {
	then := "kubectl keeps working"
	if len(c.ofRole(Server)) < 3 {
		then = "simulates a power failure; start brings it back"
	}
	if c.Pool {
		_, _ = fmt.Fprintf(out, "\nServices of type LoadBalancer get addresses from %s, reachable from this machine.\n", c.subnet().pool())
	}
	_, _ = fmt.Fprintf(out, `
  export KUBECONFIG=%s

Try next:
  kubectl get nodes -o wide
  muster dashboard             logs you in to the web dashboard
  muster image load FILE.tar   loads an OCI or Docker image archive
  %s
  %s   %s
  %s
`, c.kubeconfig(), commandFor("status", c.Name, c.dir), commandFor("kill server1", c.Name, c.dir), then, commandFor("down", c.Name, c.dir))
}
