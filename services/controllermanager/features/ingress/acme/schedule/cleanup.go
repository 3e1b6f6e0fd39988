package schedule

import (
	"slices"
	"time"
)

const (
	// maxTXT is the number of records of two orders. Only repeated failures to remove records reach it.
	maxTXT = 200
	// cleanupInterval is the delay after a failed removal.
	cleanupInterval = 10 * time.Minute
)

// Cleanup lists the TXT records of DNS-01 challenges that may exist. A record is listed before it is created.
type Cleanup struct {
	Records []TXT `json:"records,omitempty"`
	// Problem is why the last removal failed, and Next the time of the next removal.
	Problem string    `json:"problem,omitempty"`
	Next    time.Time `json:"next,omitzero"`
}

// TXT is a DNS record, and the issuer whose provider has the record.
type TXT struct {
	Issuer  string    `json:"issuer"`
	Zone    string    `json:"zone"`
	Name    string    `json:"name"`
	Value   string    `json:"value"`
	Created time.Time `json:"created"`
}

// Same reports whether two entries describe the same DNS record.
func (t TXT) Same(other TXT) bool {
	other.Created = t.Created
	return t == other
}

// Expired reports whether a failure to remove the record is final.
func (t TXT) Expired(now time.Time) bool { return now.Sub(t.Created) >= day }

// Publishing records that TXT records are about to be created.
func (r Record) Publishing(records []TXT) Record {
	all := append(r.Removed(records).Cleanup.Records, records...)
	r.Cleanup = Cleanup{Records: all[max(0, len(all)-maxTXT):]}
	return r
}

// Removed records that TXT records no longer need to be removed.
func (r Record) Removed(records []TXT) Record {
	r.Cleanup = Cleanup{Records: slices.DeleteFunc(slices.Clone(r.Cleanup.Records), func(t TXT) bool { return slices.ContainsFunc(records, t.Same) })}
	if len(r.Cleanup.Records) == 0 {
		r.Cleanup.Records = nil
	}
	return r
}

// RemovalFailed records why a TXT record was not removed. The record moves to the end of the list, so that it
// does not block the others.
func (r Record) RemovalFailed(now time.Time, t TXT, problem string) Record {
	r = r.Publishing([]TXT{t})
	r.Cleanup.Problem, r.Cleanup.Next = problem, now.Add(cleanupInterval)
	return r
}
