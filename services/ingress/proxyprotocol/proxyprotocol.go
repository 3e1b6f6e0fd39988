// Package proxyprotocol reads the header with which a load balancer reports a connection's client.
// It implements versions 1 and 2 of HAProxy's PROXY protocol.
package proxyprotocol

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
)

const (
	signature1 = "PROXY "
	signature2 = "\r\n\r\n\x00\r\nQUIT\n"
	// maxLine is the length of the longest header of version 1.
	maxLine = 107
)

// ErrAbsent means that a connection starts with something else. Read has then consumed nothing.
var ErrAbsent = errors.New("the connection has no PROXY header")

// Header describes the client's connection to the load balancer. The zero value stands for a
// connection of the load balancer itself, such as a health check.
type Header struct {
	Source, Destination netip.AddrPort
}

// Read consumes a header. It never waits for bytes that a header cannot contain.
func Read(in *bufio.Reader) (Header, error) {
	for n := 1; ; n++ {
		peeked, err := in.Peek(n)
		switch start := string(peeked); {
		case err != nil:
			return Header{}, err
		case start == signature1:
			return readText(in)
		case start == signature2:
			return readBinary(in)
		case !strings.HasPrefix(signature1, start) && !strings.HasPrefix(signature2, start):
			return Header{}, ErrAbsent
		}
	}
}

// readLine stops at a line break, or after maxLine bytes.
func readLine(in *bufio.Reader) ([]byte, error) {
	line := make([]byte, 0, maxLine)
	for len(line) < maxLine && !bytes.HasSuffix(line, []byte("\n")) {
		next, err := in.ReadByte()
		if err != nil {
			return nil, err
		}
		line = append(line, next)
	}
	return line, nil
}

func readText(in *bufio.Reader) (Header, error) {
	line, err := readLine(in)
	if err != nil {
		return Header{}, err
	}
	text, ended := strings.CutSuffix(string(line), "\r\n")
	words := strings.Split(text, " ")
	switch {
	case !ended:
	case words[1] == "UNKNOWN":
		return Header{}, nil
	case len(words) == 6 && (words[1] == "TCP4" || words[1] == "TCP6"):
		source, err1 := netip.ParseAddrPort(net.JoinHostPort(words[2], words[4]))
		destination, err2 := netip.ParseAddrPort(net.JoinHostPort(words[3], words[5]))
		if err1 == nil && err2 == nil && source.Addr().Zone() == "" && destination.Addr().Zone() == "" {
			return Header{source, destination}, nil
		}
	}
	return Header{}, fmt.Errorf("invalid PROXY header %q", line)
}

func readBinary(in *bufio.Reader) (h Header, err error) {
	var fixed [16]byte
	if _, err := io.ReadFull(in, fixed[:]); err != nil {
		return h, err
	}
	const local, proxy, tcp4, tcp6 = 0x20, 0x21, 0x11, 0x21
	command, family, length := fixed[12], fixed[13], int(binary.BigEndian.Uint16(fixed[14:]))
	size := 0 // of an address
	switch {
	case command == proxy && family == tcp4:
		size = 4
	case command == proxy && family == tcp6:
		size = 16
	case command != proxy && command != local:
		return h, fmt.Errorf("invalid version or command %#x in a PROXY header", command)
	}
	if size > 0 {
		if length < 2*size+4 {
			return h, errors.New("a PROXY header is too short for its addresses")
		}
		block, err := in.Peek(2*size + 4)
		if err != nil {
			return h, err
		}
		at := func(i int) netip.AddrPort {
			address, _ := netip.AddrFromSlice(block[i*size:][:size])
			return netip.AddrPortFrom(address, binary.BigEndian.Uint16(block[2*size+2*i:]))
		}
		h = Header{at(0), at(1)}
	}
	_, err = in.Discard(length) // including any extensions
	return h, err
}
