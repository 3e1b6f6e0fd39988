package proxyprotocol_test

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/musterhq/muster/services/ingress/proxyprotocol"
)

const (
	signature = "\r\n\r\n\x00\r\nQUIT\n"
	// maxLine is the length of the longest header of version 1.
	maxLine = 107
)

func textHeader(h proxyprotocol.Header) []byte {
	family := "TCP6"
	if h.Source.Addr().Is4() {
		family = "TCP4"
	}
	return fmt.Appendf(nil, "PROXY %s %s %s %d %d\r\n", family, h.Source.Addr(), h.Destination.Addr(), h.Source.Port(), h.Destination.Port())
}

// binaryHeader adds an extension, which the reader must skip.
func binaryHeader(h proxyprotocol.Header) []byte {
	family := byte(0x21)
	if h.Source.Addr().Is4() {
		family = 0x11
	}
	body := append(h.Source.Addr().AsSlice(), h.Destination.Addr().AsSlice()...)
	body = binary.BigEndian.AppendUint16(body, h.Source.Port())
	body = binary.BigEndian.AppendUint16(body, h.Destination.Port())
	body = append(body, "\x04\x00\x01x"...)
	fixed := binary.BigEndian.AppendUint16(append([]byte(signature), 0x21, family), uint16(len(body)))
	return append(fixed, body...)
}

// read delivers one byte at a time. It returns how many bytes Read has waited for, and what remains for the client.
func read(data []byte) (h proxyprotocol.Header, awaited int, rest []byte, err error) {
	source := bytes.NewReader(data)
	in := bufio.NewReader(iotest.OneByteReader(source))
	h, err = proxyprotocol.Read(in)
	awaited = len(data) - source.Len()
	rest, _ = io.ReadAll(in)
	return h, awaited, rest, err
}

func FuzzRead(f *testing.F) {
	for _, h := range []proxyprotocol.Header{
		{Source: netip.MustParseAddrPort("192.0.2.1:1"), Destination: netip.MustParseAddrPort("192.0.2.2:443")},
		{Source: netip.MustParseAddrPort("[2001:db8::1]:65535"), Destination: netip.MustParseAddrPort("[2001:db8::2]:80")},
	} {
		f.Add(append(textHeader(h), "GET /"...))
		f.Add(append(binaryHeader(h), "GET /"...))
	}
	f.Add([]byte("PROXY UNKNOWN\r\n"))
	f.Add([]byte(signature + "\x20\x00\x00\x00"))
	f.Add([]byte("PROPFIND / HTTP/1.1\r\n"))
	f.Add([]byte("PROXY TCP6 ::1 fe80::1%zone 1 2\r\n"))
	f.Add([]byte("PROXY " + strings.Repeat("x", 2*maxLine)))
	f.Fuzz(func(t *testing.T, data []byte) {
		h, awaited, rest, err := read(data)
		if !bytes.HasPrefix(data, []byte(signature)) && awaited > maxLine {
			t.Fatalf("Read waited for %d bytes", awaited)
		}
		if errors.Is(err, proxyprotocol.ErrAbsent) && !bytes.Equal(rest, data) {
			t.Fatalf("without a header, only %q remains", rest)
		}
		if err != nil {
			return
		}
		if awaited+len(rest) != len(data) {
			t.Fatalf("Read waited for %d bytes, but the header has %d", awaited, len(data)-len(rest))
		}
		if _, _, _, err := read(data[:awaited-1]); err == nil {
			t.Error("a truncated header was accepted")
		}
		if h == (proxyprotocol.Header{}) || h.Source.Addr().Is4() != h.Destination.Addr().Is4() {
			return
		}
		for _, encoded := range [][]byte{textHeader(h), binaryHeader(h)} {
			again, _, rest, err := read(encoded)
			if err != nil || again != h || len(rest) > 0 {
				t.Errorf("%v became %v with the rest %q: %v", h, again, rest, err)
			}
		}
	})
}
