package tunnel

import (
	"bytes"
	"encoding/binary"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/transport/rtt"
)

// FuzzReceive reads a frame whose declared length is off by excess, and passes it on as a server does.
func FuzzReceive(f *testing.F) {
	for _, seed := range []frame{
		{},
		{Op: opDial, Node: "node"},
		{Op: opAccept, ID: 7},
		{Address: netip.MustParseAddr("2001:db8::1"), Error: "rejected"},
		{Op: opOpen, Phase: Connected, Status: Status{Ready: true, Reason: "Ready", Message: "ü"}, RoundTrip: time.Second},
	} {
		var out bytes.Buffer
		if err := send(&out, seed); err != nil {
			f.Fatal(err)
		}
		f.Add(out.Bytes()[2:], int16(0))
		f.Add(out.Bytes()[2:], int16(1))
	}
	f.Add([]byte(`{} data`), int16(-5))
	f.Add([]byte(`{"status":{"message":"`+strings.Repeat("<", maxFrameSize/4)+`"}}`), int16(0))
	f.Fuzz(func(t *testing.T, body []byte, excess int16) {
		size := uint16(len(body) + int(excess))
		in := bytes.NewReader(append(binary.BigEndian.AppendUint16(nil, size), body...))
		got, err := receive(in)
		consumed := len(body) - in.Len()
		if consumed > min(int(size), maxFrameSize) || (err == nil && consumed != int(size)) {
			t.Fatalf("receive consumed %d bytes of a frame of %d: %v", consumed, size, err)
		}
		if err != nil {
			return
		}
		if timeout := silenceTimeout(got.RoundTrip); timeout < heartbeatInterval || timeout > heartbeatInterval+2*rtt.Max {
			t.Errorf("a heartbeat sets the timeout to %v", timeout)
		}
		// A heartbeat that a watcher cannot read would end the watch of all nodes.
		relayed := frame{Node: strings.Repeat("n", 253), State: heartbeatState(got.State)}
		var out bytes.Buffer
		if err := send(&out, relayed); err != nil {
			t.Fatal(err)
		}
		again, err := receive(&out)
		if err != nil || again != relayed || out.Len() > 0 {
			t.Errorf("%+v became %+v: %v", relayed, again, err)
		}
	})
}
