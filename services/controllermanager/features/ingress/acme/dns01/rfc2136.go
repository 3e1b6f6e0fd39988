package dns01

import (
	"context"
	"fmt"
	"time"

	"github.com/libdns/libdns"
	"github.com/miekg/dns"
)

// tsigFudge is the clock skew that a signature allows, in seconds (RFC 8945, section 10).
const tsigFudge = 300

// rfc2136 is a libdns provider for TXT records. It sends dynamic updates (RFC 2136) over TCP, signed with TSIG.
type rfc2136 struct{ server, keyName, algorithm, secret string }

// AppendRecords implements libdns.RecordAppender.
func (p *rfc2136) AppendRecords(ctx context.Context, zone string, records []libdns.Record) ([]libdns.Record, error) {
	return p.update(ctx, zone, records, (*dns.Msg).Insert)
}

// DeleteRecords implements libdns.RecordDeleter. It keeps the other values of a name.
func (p *rfc2136) DeleteRecords(ctx context.Context, zone string, records []libdns.Record) ([]libdns.Record, error) {
	return p.update(ctx, zone, records, (*dns.Msg).Remove)
}

func (p *rfc2136) update(ctx context.Context, zone string, records []libdns.Record, operation func(*dns.Msg, []dns.RR)) ([]libdns.Record, error) {
	request := new(dns.Msg).SetUpdate(zone)
	for _, record := range records {
		r := record.RR()
		header := dns.RR_Header{Name: libdns.AbsoluteName(r.Name, zone), Rrtype: dns.TypeTXT, Class: dns.ClassINET, Ttl: uint32(r.TTL.Seconds())}
		operation(request, []dns.RR{&dns.TXT{Hdr: header, Txt: []string{r.Data}}})
	}
	request.SetTsig(p.keyName, p.algorithm, tsigFudge, time.Now().Unix())
	response, err := exchange(ctx, &dns.Client{Net: "tcp", Timeout: updateTimeout, TsigSecret: map[string]string{p.keyName: p.secret}}, request, p.server)
	switch {
	case response != nil && response.Rcode != dns.RcodeSuccess: // Such a response may have no valid signature.
		return nil, rejection(response, normalize(zone))
	case response == nil || !response.Response:
		return nil, &Error{fmt.Sprintf("no response from the DNS server: %v", err), "The cluster's servers must be able to reach the dns-server of SECRET over TCP."}
	case err != nil || response.IsTsig() == nil:
		return nil, &Error{"the DNS server's response has no valid signature", "An administrator must check that the dns-server of SECRET has the TSIG key."}
	}
	return records, nil
}

// rejection explains the response to an update that failed.
func rejection(response *dns.Msg, zone string) error {
	code := response.Rcode
	if tsig := response.IsTsig(); tsig != nil && tsig.Error != 0 {
		code = int(tsig.Error)
	}
	remedy := "An administrator must check the log of the DNS server."
	switch code {
	case dns.RcodeBadKey, dns.RcodeBadSig:
		remedy = "An administrator must check tsig-key-name, tsig-algorithm and tsig-secret in SECRET."
	case dns.RcodeBadTime:
		remedy = "Synchronize the clocks of the cluster's servers and the DNS server."
	case dns.RcodeRefused:
		remedy = "The DNS server's update policy must allow the key to change this TXT record."
	case dns.RcodeNotAuth, dns.RcodeNotZone:
		remedy = fmt.Sprintf("The dns-server of SECRET must be the primary server of the DNS zone %s. If the server has no zone of that name, set challenge-zones.", zone)
	}
	return &Error{"the DNS server responded with " + dns.RcodeToString[code], remedy}
}

// exchange sends one message. Unlike dns.Client.ExchangeContext, it returns as soon as ctx is cancelled.
func exchange(ctx context.Context, client *dns.Client, request *dns.Msg, server string) (*dns.Msg, error) {
	conn, err := client.DialContext(ctx, server)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	response, _, err := client.ExchangeWithConnContext(ctx, request, conn)
	return response, err
}
