package gossip

import (
	"log/slog"
	"testing"
)

func TestEachPacketHasASmallBuffer(t *testing.T) {
	s, err := listen("127.0.0.1:0", slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{"one", "", "two", "never read"} {
		if _, err := s.WriteTo([]byte(text), s.tcp.Addr().String()); err != nil {
			t.Fatal(err)
		}
	}
	one, two := <-s.PacketCh(), <-s.PacketCh()
	if string(one.Buf) != "one" || string(two.Buf) != "two" || cap(one.Buf) > 64 {
		t.Errorf("received %q and %q, in buffers of %d bytes", one.Buf, two.Buf, cap(one.Buf))
	}
	if err := s.Shutdown(); err != nil {
		t.Error(err)
	}
}
