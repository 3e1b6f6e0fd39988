//go:build root

package nftables_test

import (
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// BenchmarkConnections counts connections from pod to pod beside those without policies, in
// turns. All 1,000 policies select the pod that is connected to; the last one lets the client
// in. Run it with -benchtime 10x.
func BenchmarkConnections(b *testing.B) {
	var policies []string
	for i := range 999 {
		policies = append(policies, fmt.Sprintf(`{podSelector: {matchLabels: {pod: web}}, ingress: [{from: [{podSelector: {matchLabels: {pod: p%d}}}, {ipBlock: {cidr: 10.%d.%d.0/24}}], ports: [{port: %d}]}]}`,
			i, i%200, i%250, 1000+i))
	}
	policies = append(policies, `{podSelector: {matchLabels: {pod: web}}, ingress: [{from: [{podSelector: {matchLabels: {pod: client}}}], ports: [{port: 8080}]}]}`)
	made := map[int]int64{}
	r := newRig(b)
	for b.Loop() {
		for _, n := range []int{0, len(policies)} {
			r.enforce(policies[:n]...)
			made[n] += r.connect(b, time.Second/2)
		}
	}
	b.ReportMetric(float64(made[0])/float64(b.N)*2, "conn/s-without")
	b.ReportMetric(float64(made[len(policies)])/float64(b.N)*2, "conn/s-with")
	b.ReportMetric(float64(made[len(policies)])/float64(made[0]), "ratio")
}

// connect makes connections from client to web for a while and returns how many.
func (r *rig) connect(b *testing.B, d time.Duration) int64 {
	var made atomic.Int64
	end := time.Now().Add(d)
	var group sync.WaitGroup
	for range 4 {
		group.Go(func() {
			err := r.pods["client"].Try(func() error {
				for time.Now().Before(end) {
					conn, err := net.Dial("tcp4", r.at["web"].String())
					if err != nil {
						return err
					}
					// No connection is left that would wait for late packets.
					if err := errors.Join(conn.(*net.TCPConn).SetLinger(0), conn.Close()); err != nil {
						return err
					}
					made.Add(1)
				}
				return nil
			})
			if err != nil {
				b.Error(err)
			}
		})
	}
	group.Wait()
	return made.Load()
}
