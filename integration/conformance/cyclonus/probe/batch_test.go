package main

import (
	"encoding/json"
	"net"
	"testing"
	"time"

	"github.com/mattfenwick/cyclonus/pkg/worker"
	corev1 "k8s.io/api/core/v1"
)

// Cyclonus writes the questions and reads the answers.
func TestBatch(t *testing.T) {
	tcp, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { tcp.Close() })
	open := tcp.Addr().(*net.TCPAddr).Port
	answering, silent := packets(t), packets(t)
	go func() { _ = serveUDP(answering, "me") }()

	requests := []*worker.Request{
		{Key: "open", Protocol: corev1.ProtocolTCP, Host: "127.0.0.1", Port: open},
		{Key: "open", Protocol: corev1.ProtocolUDP, Host: "127.0.0.1", Port: portOf(answering)},
		{Key: "silent", Protocol: corev1.ProtocolUDP, Host: "127.0.0.1", Port: portOf(silent)},
		{Key: "unknown", Protocol: corev1.ProtocolSCTP, Host: "127.0.0.1", Port: open},
	}
	jobs, err := json.Marshal(worker.Batch{Namespace: "x", Pod: "a", Container: "c", Requests: requests})
	if err != nil {
		t.Fatal(err)
	}
	var b batch
	if err := json.Unmarshal(jobs, &b); err != nil {
		t.Fatal(err)
	}
	answer, err := json.Marshal(b.run(time.Second))
	if err != nil {
		t.Fatal(err)
	}
	var results []*worker.Result
	if err := json.Unmarshal(answer, &results); err != nil {
		t.Fatal(err)
	}
	if len(results) != len(requests) {
		t.Fatalf("%d results", len(results))
	}
	for i, r := range results {
		if *r.Request != *requests[i] || r.IsSuccess() != (r.Request.Key == "open") {
			t.Errorf("%s: %+v, error %q", requests[i].Key, r.Request, r.Error)
		}
	}
}

func packets(t *testing.T) net.PacketConn {
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

func portOf(conn net.PacketConn) int { return conn.LocalAddr().(*net.UDPAddr).Port }
