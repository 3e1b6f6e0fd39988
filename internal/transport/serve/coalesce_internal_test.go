package serve

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/testing/randtest"
)

func coalescingPipe(t *testing.T) (server *coalescingConn, client net.Conn) {
	raw, client := net.Pipe()
	t.Cleanup(func() { raw.Close() })
	server = &coalescingConn{Conn: raw}
	server.enabled.Store(true)
	return server, client
}

func TestCoalescedWritesArriveInOrder(t *testing.T) {
	random := randtest.New(t)
	server, client := coalescingPipe(t)
	var writes [][]byte
	for i := range 200 {
		writes = append(writes, bytes.Repeat([]byte{byte(i)}, 1+random.IntN(4*bulkSize)))
	}
	writes = append(writes, []byte{0}, make([]byte, bulkSize)) // No later write flushes the last one.
	go func() {
		for _, p := range writes {
			_, _ = server.Write(p)
		}
	}()
	want := bytes.Join(writes, nil)
	got := make([]byte, len(want))
	if _, err := io.ReadFull(client, got); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the bytes differ; error %v", err)
	}
}

func TestStalledClientFailsCoalescedWrites(t *testing.T) {
	server, _ := coalescingPipe(t)
	if _, err := server.Write(make([]byte, bulkSize)); err != nil {
		t.Fatal(err)
	}
	_ = server.SetWriteDeadline(time.Unix(1, 0))
	for range maxPending / bulkSize {
		if _, err := server.Write(make([]byte, bulkSize)); errors.Is(err, os.ErrDeadlineExceeded) {
			return
		}
	}
	t.Error("more than maxPending bytes were accepted")
}
