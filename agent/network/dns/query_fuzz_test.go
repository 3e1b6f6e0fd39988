package dns

import (
	"testing"

	"github.com/miekg/dns"
)

// FuzzQuery wants that what is read can be answered, and that others read the same.
func FuzzQuery(f *testing.F) {
	for _, m := range []*dns.Msg{
		new(dns.Msg).SetQuestion("Www.example.com.", dns.TypeA),
		new(dns.Msg).SetQuestion(".", dns.TypeNS).SetEdns0(1232, true),
		new(dns.Msg).SetAxfr("example.com."),
	} {
		packed, err := m.Pack()
		if err != nil {
			f.Fatal(err)
		}
		f.Add(packed)
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		var q query
		rcode := q.read(raw)
		if rcode < 0 {
			return
		}
		var reply, asked dns.Msg
		if err := reply.Unpack(q.refuse(nil, rcode)); err != nil {
			t.Fatalf("refusal of %x: %v", raw, err)
		}
		if rcode != dns.RcodeSuccess {
			return
		}
		found, err := q.question()
		if err != nil || asked.Unpack(raw) != nil {
			return // Records that nobody looks at may be wrong.
		}
		if want := dns.CanonicalName(asked.Question[0].Name); found.name != want || found.qtype != asked.Question[0].Qtype {
			t.Errorf("read %v of %x, want %s", found, raw, want)
		}
		if key, err := found.key(); err != nil || key != string(q.key) {
			t.Errorf("%v has the key %x, its query %x: %v", found, key, q.key, err)
		}
	})
}
