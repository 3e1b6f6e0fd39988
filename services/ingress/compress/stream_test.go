package compress_test

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/musterhq/muster/services/ingress/compress"
)

var codings = []compress.Coding{compress.Gzip, compress.Zstd}

// script returns 595 KB of the dashboard's main script.
func script(t testing.TB) []byte {
	names, _ := filepath.Glob("../../apiserver/internal/features/dashboard/dist/assets/*.js.gz")
	for _, name := range names {
		packed, _ := os.ReadFile(name)
		if text, _ := decode(compress.Gzip, packed); len(text) >= 595_000 {
			return text[:595_000]
		}
	}
	t.Skip("the dashboard has no script of 595 KB")
	return nil
}

// decode also returns the bytes that precede an error.
func decode(coding compress.Coding, packed []byte) ([]byte, error) {
	if coding == compress.Gzip {
		r, err := gzip.NewReader(bytes.NewReader(packed))
		if err != nil {
			return nil, err
		}
		return io.ReadAll(r)
	}
	r, err := zstd.NewReader(bytes.NewReader(packed), zstd.WithDecoderConcurrency(1))
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(r)
}

type readFunc func([]byte) (int, error)

func (f readFunc) Read(p []byte) (int, error) { return f(p) }

// pass compresses body with one send function.
func pass(t testing.TB, pool *compress.Pool, coding compress.Coding, body io.Reader, send compress.Send) error {
	s := pool.Begin("ns", coding)
	if s == nil {
		t.Fatal("no encoder is free")
	}
	defer s.Close()
	return s.Copy(t.Context(), body, send)
}

// client collects what a stream sends. Its buffer needs no lock in a bubble, after synctest.Wait.
type client struct{ bytes.Buffer }

func (c *client) send(p []byte, _ bool) error {
	c.Write(p)
	return nil
}

// randomBody has compressible and incompressible parts.
func randomBody(random *rand.Rand) (body []byte) {
	for size := 1 + random.IntN(1<<random.IntN(20)); len(body) < size; {
		part := make([]byte, 1+random.IntN(300))
		for i := range part {
			part[i] = byte(random.Uint32())
		}
		body = append(body, bytes.Repeat(part, 1+random.IntN(5))...)
	}
	return body
}

// The encoders are reused, also after a body has failed.
func TestRoundTrip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := compress.NewPool(func() {})
		for seed := range uint64(200) {
			random := rand.New(rand.NewPCG(seed, 0))
			coding, body := codings[seed%2], randomBody(random)
			end := []error{io.EOF, io.EOF, io.ErrUnexpectedEOF}[random.IntN(3)]
			var c client
			read := 0
			backend := readFunc(func(p []byte) (int, error) {
				if read > 0 && random.IntN(8) == 0 {
					synctest.Sleep(20 * time.Millisecond)
					if got, _ := decode(coding, c.Bytes()); !bytes.Equal(got, body[:read]) {
						t.Fatalf("seed %d: during a pause, the client has %d of %d bytes", seed, len(got), read)
					}
				}
				n := copy(p[:1+random.IntN(len(p))], body[read:])
				read += n
				if read == len(body) && random.IntN(2) == 0 {
					return n, end
				}
				return n, nil
			})
			copyErr := pass(t, pool, coding, backend, c.send)
			got, decodeErr := decode(coding, c.Bytes())
			if isWhole := errors.Is(end, io.EOF); !bytes.Equal(got, body) || (copyErr == nil) != isWhole || (decodeErr == nil) != isWhole {
				t.Fatalf("seed %d: got %d of %d bytes; the body ended with %v, the copy with %v, and the decoder with %v",
					seed, len(got), len(body), end, copyErr, decodeErr)
			}
		}
	})
}

func TestFlushesDependOnTimeAndNotOnReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for gap, want := range map[time.Duration]int{0: 1, 3 * time.Millisecond: 26, time.Second: 101} {
			reads, sends := 0, 0
			backend := readFunc(func(p []byte) (int, error) {
				time.Sleep(gap)
				reads++
				if reads > 100 {
					return 0, io.EOF
				}
				return copy(p, "a line\n"), nil
			})
			err := pass(t, compress.NewPool(nil), compress.Gzip, backend, func([]byte, bool) error {
				sends++
				return nil
			})
			if err != nil || sends < want-1 || sends > want {
				t.Errorf("100 reads at intervals of %v caused %d sends, want %d; %v", gap, sends, want, err)
			}
		}
	})
}

func TestAFailedSendEndsAnEndlessBody(t *testing.T) {
	gone := errors.New("the client has disconnected")
	for _, coding := range codings {
		err := pass(t, compress.NewPool(nil), coding, rand.NewChaCha8([32]byte{}), func([]byte, bool) error { return gone })
		if !errors.Is(err, gone) {
			t.Errorf("%s: got %v", coding, err)
		}
	}
}

func TestANamespaceGetsAShareOfTheEncoders(t *testing.T) {
	skipped := 0
	pool := compress.NewPool(func() { skipped++ })
	fill := func(namespace string) (all []*compress.Stream) {
		for s := pool.Begin(namespace, compress.Gzip); s != nil; s = pool.Begin(namespace, compress.Gzip) {
			all = append(all, s)
		}
		return all
	}
	a, b := fill("a"), fill("b")
	if len(a) != 32 || len(b) != 16 || skipped != 2 {
		t.Errorf("a has %d, b has %d, and %d were skipped", len(a), len(b), skipped)
	}
	for _, s := range append(a, b...) {
		s.Close()
	}
	if again := fill("b"); len(again) != 32 {
		t.Errorf("after all have closed, b gets %d", len(again))
	}
}

func BenchmarkScript(b *testing.B) {
	text := script(b)
	for _, coding := range codings {
		b.Run(coding.String(), func(b *testing.B) {
			pool := compress.NewPool(nil)
			var c client
			b.SetBytes(int64(len(text)))
			b.ReportAllocs()
			for b.Loop() {
				c.Reset()
				pool.ForgiveDebts()
				if err := pass(b, pool, coding, bytes.NewReader(text), c.send); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(c.Len()), "bytes/response")
		})
	}
}
