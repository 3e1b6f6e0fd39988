package dns_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"

	agentdns "github.com/musterhq/muster/agent/network/dns"
	"github.com/musterhq/muster/internal/testing/loopaddr"
	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/sdk/sdktest"
)

// asker is set in the process that asks, which is another one so that its processor time
// is not the server's.
const asker = "MUSTER_DNS_ASK"

// benchServices is how many services the cluster has.
const benchServices = 1000

// asked are the questions of each case; %d is the number of a service.
var asked = map[string][]string{
	"service":  {"web-%d.default.svc.cluster.local."},
	"headless": {"db-%d.default.svc.cluster.local."},
	"search":   {"www.example.com.default.svc.cluster.local.", "www.example.com.svc.cluster.local.", "www.example.com.cluster.local."},
	"outside":  {"www.example.com."},
}

// BenchmarkAnswers measures the processor time of an answer by UDP, with the kernel's part.
//
//	go test -run xxx -bench Answers -benchtime 200000x ./agent/network/dns
func BenchmarkAnswers(b *testing.B) {
	server := benchServer(b)
	for _, name := range []string{"service", "headless", "search", "outside"} {
		b.Run(name, func(b *testing.B) {
			ask := func(n int) {
				cmd := exec.CommandContext(b.Context(), os.Args[0])
				cmd.Env = append(os.Environ(), asker+"="+server+" "+name+" "+strconv.Itoa(n))
				if out, err := cmd.CombinedOutput(); err != nil {
					b.Fatalf("%v: %s", err, out)
				}
			}
			ask(benchServices) // What is kept is there.
			before := processorTime(b)
			b.ResetTimer()
			ask(b.N)
			took := processorTime(b) - before
			b.ReportMetric(float64(took)/float64(b.N), "cpu-ns/op")
			b.ReportMetric(float64(b.N)/took.Seconds(), "answers/core-s")
		})
	}
}

func processorTime(b *testing.B) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// benchServer answers from informers, as on a node.
func benchServer(b *testing.B) string {
	client := sdktest.New(b).Client(b)
	services := informer.New[*corev1.Service](client, informer.Options{})
	endpoints := informer.New[*discoveryv1.EndpointSlice](client, informer.Options{})
	agentdns.AddIndexes(services, endpoints)
	for i := range benchServices {
		for _, s := range []*corev1.Service{
			service(fmt.Sprintf("web-%d", i), corev1.ServiceSpec{ClusterIP: fmt.Sprintf("10.96.%d.%d", 1+i/250, 1+i%250), Ports: http}),
			service(fmt.Sprintf("db-%d", i), corev1.ServiceSpec{ClusterIP: corev1.ClusterIPNone, Ports: http}),
		} {
			var pods []discoveryv1.Endpoint
			for n := range 3 {
				pods = append(pods, pod(fmt.Sprintf("10.244.%d.%d", i%250, 1+i/250*3+n), "", true))
			}
			if _, err := sdk.Create(b.Context(), client, s); err != nil {
				b.Fatal(err)
			}
			if _, err := sdk.Create(b.Context(), client, endpointSlice(s.Name, pods...)); err != nil {
				b.Fatal(err)
			}
		}
	}
	outside := upstreamServer(b)
	at := loopaddr.New()
	s, err := agentdns.New(agentdns.Config{Address: at, Port: port, Services: services, EndpointSlices: endpoints,
		ServiceCIDR: netip.MustParsePrefix("10.96.0.0/12"), ClusterCIDR: netip.MustParsePrefix("10.244.0.0/16"),
		Upstreams: []netip.AddrPort{outside.addr}, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		b.Fatal(err)
	}
	for _, f := range []func(context.Context) error{services.Run, endpoints.Run, s.Run} {
		run(b, f)
	}
	<-s.Ready()
	for _, synced := range []func(context.Context) error{services.WaitSynced, endpoints.WaitSynced} {
		if err := synced(b.Context()); err != nil {
			b.Fatal(err)
		}
	}
	return netip.AddrPortFrom(at, port).String()
}

// askers is how many clients ask at the same time, each one question after the other.
const askers = 32

// askMany is what the other process does: "address case count".
func askMany(order string) error {
	var server, name string
	var n int
	if _, err := fmt.Sscan(order, &server, &name, &n); err != nil {
		return err
	}
	var group sync.WaitGroup
	errs := make(chan error, askers)
	for i := range askers {
		group.Go(func() {
			count := n / askers
			if i < n%askers {
				count++
			}
			errs <- askSome(server, asked[name], i, count)
		})
	}
	group.Wait()
	for range askers {
		if err := <-errs; err != nil {
			return err
		}
	}
	return nil
}

func askSome(server string, names []string, from, count int) error {
	conn, err := net.Dial("udp4", server)
	if err != nil {
		return err
	}
	defer conn.Close()
	answer := make([]byte, 1500)
	for i := range count {
		name := names[i%len(names)]
		if strings.Contains(name, "%d") {
			name = fmt.Sprintf(name, (from*31+i)%benchServices)
		}
		query := new(dns.Msg).SetQuestion(name, dns.TypeA)
		packed, err := query.Pack()
		if err != nil {
			return err
		}
		if _, err := conn.Write(packed); err != nil {
			return err
		}
		if err := conn.SetReadDeadline(time.Now().Add(poll.Limit)); err != nil {
			return err
		}
		if size, err := conn.Read(answer); err != nil || size < 12 || answer[0] != packed[0] || answer[1] != packed[1] {
			return fmt.Errorf("%s: answer of %d bytes: %w", name, size, err)
		}
	}
	return nil
}
