package unary

import (
	"bytes"
	"crypto/tls"
	"net"
	"reflect"
)

// releaseTLSBuffers frees the empty read buffers of a TLS connection that nothing is reading from. crypto/tls keeps
// them at the size that the handshake needed, which is over half of an idle connection's memory, and has no API to
// shrink them. A version of Go with other fields only loses the saving.
func releaseTLSBuffers(conn net.Conn) {
	secured, ok := conn.(*tls.Conn)
	if !ok {
		return
	}
	fields := reflect.ValueOf(secured).Elem()
	for _, name := range []string{"rawInput", "input", "hand"} {
		field := fields.FieldByName(name)
		if !field.IsValid() {
			continue
		}
		switch buffer := reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Interface().(type) {
		case *bytes.Buffer:
			if buffer.Len() == 0 {
				*buffer = bytes.Buffer{}
			}
		case *bytes.Reader: // refers to rawInput
			if buffer.Len() == 0 {
				buffer.Reset(nil)
			}
		}
	}
}
