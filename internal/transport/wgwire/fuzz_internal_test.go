package wgwire

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/testing/fuzztest"
)

// peer is a connected socket on which each request gets one reply.
type peer struct {
	net.Conn
	respond func(request []byte) []byte
	reply   []byte
}

func (*peer) SetReadDeadline(time.Time) error { return nil }

func (p *peer) Write(request []byte) (int, error) {
	p.reply = p.respond(bytes.Clone(request))
	return len(request), nil
}

func (p *peer) Read(into []byte) (int, error) {
	reply := p.reply
	p.reply = nil
	if reply == nil {
		return 0, io.EOF
	}
	return copy(into, reply), nil
}

// fault changes the bits and the length of a message.
type fault struct {
	mask  []byte
	extra int8
}

// apply also reports whether the type, the length and the bytes from start to end are as before.
func (f fault) apply(message []byte, start, end int) (changed []byte, intact bool) {
	changed = append(fuzztest.Damage(message, 0, f.mask...), make([]byte, max(f.extra, 0))...)
	changed = changed[:max(len(message)+int(f.extra), 0)]
	intact = f.extra == 0 && bytes.Equal(changed[:4], message[:4]) && bytes.Equal(changed[start:end], message[start:end])
	return changed, intact
}

// FuzzMessages changes each kind of genuine message. Exactly those with intact authenticated bytes must be accepted.
func FuzzMessages(f *testing.F) {
	checks := []func(*testing.T, fault){checkInitiation, checkResponse, checkKeepalive, checkRelayReply}
	for kind := range uint8(len(checks)) {
		f.Add(kind, []byte{}, int8(0))
		f.Add(kind, []byte{}, int8(-1))
		f.Add(kind, []byte{3}, int8(0))
		f.Add(kind, []byte{0, 0, 0, 0, 1}, int8(0))
		f.Add(kind, append(make([]byte, 16), 1), int8(0))
	}
	f.Fuzz(func(t *testing.T, kind uint8, mask []byte, extra int8) {
		checks[int(kind)%len(checks)](t, fault{mask, extra})
	})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func checkInitiation(t *testing.T, f fault) {
	node := DeriveIdentity("node", nil)
	prober := Prober(node.Public)
	state, err := prober.handshake(node.Public[:])
	must(t, err)
	content, _, _, err := state.WriteMessage(header(Initiation, 7), tai64n(time.Unix(1, 0)))
	must(t, err)
	message, intact := f.apply(seal(content, node.Public), 0, InitiationSize-macSize)
	recipient := node.Public.Recipient()
	isInitiation := TypeOf(message) == Initiation
	if addressed := isInitiation && recipient.Matches(message); addressed != intact {
		t.Errorf("addressed = %v, but intact = %v", addressed, intact)
	}
	if !isInitiation {
		return
	}
	// Anyone can compute mac1, so Accept must not rely on it.
	h, err := node.Accept(message)
	if authentic := bytes.Equal(message[8:len(content)], content[8:]); authentic != (err == nil) {
		t.Fatalf("authentic = %v, but Accept returned %v", authentic, err)
	}
	if err == nil && h.Peer != prober.Public {
		t.Errorf("the initiation of %v is from %v", prober.Public, h.Peer)
	}
}

func checkResponse(t *testing.T, f fault) {
	node := DeriveIdentity("node", nil)
	var authentic, intact bool
	conn := &peer{respond: func(initiation []byte) []byte {
		h, err := node.Accept(initiation)
		must(t, err)
		response, _, err := h.Respond(9)
		must(t, err)
		_, authentic = f.apply(response, 12, ResponseSize-2*macSize)
		response, intact = f.apply(response, 8, ResponseSize-2*macSize)
		return response
	}}
	err := ProbeNode(t.Context(), conn, node.Public)
	if (err == nil && !authentic) || (err != nil && intact) {
		t.Errorf("authentic = %v and intact = %v, but ProbeNode returned %v", authentic, intact, err)
	}
}

func checkKeepalive(t *testing.T, f fault) {
	node := DeriveIdentity("node", nil)
	state, err := Prober(node.Public).handshake(node.Public[:])
	must(t, err)
	content, _, _, err := state.WriteMessage(header(Initiation, 7), tai64n(time.Unix(1, 0)))
	must(t, err)
	h, err := node.Accept(seal(content, node.Public))
	must(t, err)
	response, session, err := h.Respond(9)
	must(t, err)
	_, sending, _, err := state.ReadMessage(nil, response[12:ResponseSize-2*macSize])
	must(t, err)
	const counter = 5
	keepalive := sending.Cipher().Encrypt(binary.LittleEndian.AppendUint64(header(Transport, 9), counter), counter, nil, nil)
	message, intact := f.apply(keepalive, 8, KeepaliveSize)
	if accepted := TypeOf(message) == Transport && session.Keepalive(message); accepted != intact {
		t.Errorf("accepted = %v, but intact = %v", accepted, intact)
	}
	if session.Keepalive(keepalive) == intact {
		t.Errorf("after a message with intact = %v, the genuine keepalive has the wrong result", intact)
	}
}

func checkRelayReply(t *testing.T, f fault) {
	var reply []byte
	var intact bool
	conn := &peer{respond: func(probe []byte) []byte {
		ReplyToProbe(probe, Key{1}, time.Hour)
		reply, intact = f.apply(probe, probeNonce, probeKey)
		return reply
	}}
	info, err := ProbeRelay(t.Context(), conn, MinProbeSize)
	if intact != (err == nil) {
		t.Fatalf("intact = %v, but ProbeRelay returned %v", intact, err)
	}
	if err == nil && !bytes.Equal(info.Key[:], reply[probeKey:probeUptime]) {
		t.Errorf("the key %v is not in the reply %x", info.Key, reply)
	}
}
