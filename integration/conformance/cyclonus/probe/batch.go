package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"time"
)

// batch, request and result are those of Cyclonus' package worker, whose imports would make this
// program ten times as large.
type batch struct{ Requests []request }

type request struct {
	Key, Protocol, Host string
	Port                int
}

type result struct {
	Request       request
	Output, Error string
}

// run makes all connections at once. The results are in the order of the requests.
func (b batch) run(timeout time.Duration) []result {
	addresses := b.resolve()
	out := make([]result, len(b.Requests))
	var group sync.WaitGroup
	for i, r := range b.Requests {
		group.Go(func() {
			out[i].Request = r
			if err := r.connect(addresses[r.Host], timeout); err != nil {
				out[i].Error = err.Error()
			}
		})
	}
	group.Wait()
	return out
}

// dnsTimeout is long, so that no connection seems to be refused where only the machine is busy.
const dnsTimeout = 5 * time.Second

// resolve asks for the address of each host once. One that is not found is left out.
func (b batch) resolve() map[string]string {
	ctx, cancel := context.WithTimeout(context.Background(), dnsTimeout)
	defer cancel()
	hosts := map[string]bool{}
	for _, r := range b.Requests {
		hosts[r.Host] = true
	}
	out := make(map[string]string, len(hosts))
	var group sync.WaitGroup
	var mu sync.Mutex
	for host := range hosts {
		group.Go(func() {
			name := host
			if _, err := netip.ParseAddr(host); err != nil {
				name = strings.TrimSuffix(host, ".") + "." // as it is, in none of the domains to search
			}
			if found, err := net.DefaultResolver.LookupHost(ctx, name); err == nil {
				mu.Lock()
				defer mu.Unlock()
				out[host] = found[0]
			}
		})
	}
	group.Wait()
	return out
}

func (r request) connect(address string, timeout time.Duration) error {
	if address == "" {
		return fmt.Errorf("no address of %s is found", r.Host)
	}
	address = net.JoinHostPort(address, strconv.Itoa(r.Port))
	if r.Protocol != "TCP" && r.Protocol != "UDP" {
		return fmt.Errorf("cannot connect to %s by %s", address, r.Protocol)
	}
	deadline := time.Now().Add(timeout)
	conn, err := net.DialTimeout(strings.ToLower(r.Protocol), address, timeout)
	if err != nil {
		return err
	}
	defer conn.Close()
	if r.Protocol == "TCP" {
		return nil
	}
	return ask(conn, deadline)
}

// asks is how often a server of UDP is asked, since packets are lost where many are sent at once.
const asks = 4

// ask returns once there is an answer: a connection of UDP shows in nothing else.
func ask(conn net.Conn, deadline time.Time) error {
	var buffer [64]byte
	var err error
	for left := asks; left > 0; left-- {
		if _, err = conn.Write([]byte("hostname\n")); err != nil {
			return err
		}
		if err = conn.SetReadDeadline(time.Now().Add(time.Until(deadline) / time.Duration(left))); err != nil {
			return err
		}
		if _, err = conn.Read(buffer[:]); err == nil {
			return nil
		}
		if late := net.Error(nil); !errors.As(err, &late) || !late.Timeout() {
			return err
		}
	}
	return err
}
