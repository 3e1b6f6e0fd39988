// Package certificates finds the certificates that a machine holds, reports those that are unusable
// or expire soon, and renews or repairs them.
package certificates

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/identity/datadir"
	"github.com/musterhq/muster/cmd/muster/internal/identity/provision"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/security/pki"
)

// Status is whether a certificate can be used, and for how long.
type Status string

// The statuses.
const (
	OK          Status = "ok"
	Expiring    Status = "expiring"
	Expired     Status = "expired"
	NotYetValid Status = "not-yet-valid"
	Damaged     Status = "damaged"
)

// Usable reports whether peers accept a certificate with this status now.
func (s Status) Usable() bool { return s == OK || s == Expiring }

// Certificate describes a certificate and its key.
type Certificate struct {
	// Subject is the user or the CA's name. It is empty if the file is damaged.
	Subject string    `json:"subject"`
	IsCA    bool      `json:"isCA"`
	File    string    `json:"file"`
	Expires time.Time `json:"expires,omitzero"`
	Status  Status    `json:"status"`
	// Problem explains the statuses NotYetValid and Damaged.
	Problem string `json:"problem,omitempty"`

	remedy string // overrides the default remedy
}

func describe(c *x509.Certificate, file string) Certificate {
	out := Certificate{Subject: c.Subject.CommonName, IsCA: c.IsCA, File: file, Expires: c.NotAfter, Status: OK}
	switch now := time.Now(); {
	case now.After(c.NotAfter):
		out.Status = Expired
	case now.Before(c.NotBefore):
		out.Status, out.Problem = NotYetValid, pki.CheckValidity(c, now).Error()
	case pki.NearExpiry(c, now):
		out.Status = Expiring
	}
	return out
}

func damaged(file string, cause error, remedy string) Certificate {
	return Certificate{File: file, Status: Damaged, Problem: "a certificate or key is damaged: " + cause.Error(), remedy: remedy}
}

// describeAll describes the CAs of a file. drop is the command that removes a CA that has a successor.
func describeAll(all []*x509.Certificate, file, drop string) (out []Certificate) {
	for _, c := range all {
		described := describe(c, file)
		if described.Status != NotYetValid && slices.ContainsFunc(all, func(other *x509.Certificate) bool { return other.NotAfter.After(c.NotAfter) }) {
			described.remedy = "run `" + drop + "`"
		}
		out = append(out, described)
	}
	return out
}

// String returns the certificate's subject and expiry, or its problem.
func (c Certificate) String() string {
	return cmp.Or(c.Problem, fmt.Sprintf("the certificate of %s %s", c.Subject, pki.DescribeExpiry(c.Expires, time.Now())))
}

const (
	renewRemedy = "run `muster certificate renew`"
	// SharedRemedy is for a damaged file that all servers have in common.
	SharedRemedy = "copy the damaged file (ca.crt, ca.key or service-account.key) from another server's pki directory; " +
		"without another server, run `muster backup restore-cluster --keep-identity`"
	clockRemedy = "correct this machine's clock; if the clock is correct, restore a backup as a new cluster with `muster backup restore-cluster`"
)

// Remedy says what to do about a certificate that is not OK.
func (c Certificate) Remedy() string {
	switch {
	case c.IsCA && c.Status == NotYetValid:
		return clockRemedy
	case c.IsCA:
		return cmp.Or(c.remedy, "run `muster rotate ca`")
	case c.Status == NotYetValid:
		return "check the clock; if it is correct, " + cmp.Or(c.remedy, renewRemedy)
	}
	return cmp.Or(c.remedy, renewRemedy)
}

// Rejoin is the remedy for a member without the CA's key whose certificate is unusable.
func Rejoin(kind datadir.Kind, name string) string {
	flag := "--role " + string(kind)
	if kind == datadir.Node {
		flag = "--node " + name
	}
	return fmt.Sprintf("start the %s with --join and a token from `muster token create %s`", kind, flag)
}

// pairsOf names the key pairs that a kind of member has.
var pairsOf = map[datadir.Kind][]string{
	datadir.Server:            {provision.ServerPair, provision.SchedulerPair, provision.ControllerManagerPair},
	datadir.Node:              {provision.NodePair},
	datadir.Scheduler:         {provision.SchedulerPair},
	datadir.ControllerManager: {provision.ControllerManagerPair},
}

func fileOf(dataDir, pair string) string { return filepath.Join(join.PKIDir(dataDir), pair+".crt") }

// adminFile returns the path of the admin kubeconfig, and whether the member is a server that has one.
func adminFile(m datadir.Member) (string, bool) {
	path := filepath.Join(m.Dir, "kubeconfig")
	_, err := os.Stat(path)
	return path, err == nil && m.Kind == datadir.Server
}

func read(file string) ([]*x509.Certificate, error) {
	content, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	all, err := pki.ParseBundle(content)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", file, err)
	}
	return all, nil
}

// OfMembers returns each member's certificates, its CAs and, for a server, the admin kubeconfig's
// certificate. Damaged files are listed too. It returns an error only if permission is denied.
func OfMembers(members ...datadir.Member) ([]Certificate, error) {
	var out []Certificate
	for _, m := range members {
		if _, err := os.ReadDir(join.PKIDir(m.Dir)); errors.Is(err, fs.ErrPermission) {
			return out, err
		}
		out = append(out, ofMember(m)...)
	}
	return out, nil
}

func ofMember(m datadir.Member) []Certificate {
	// Without the CA's key, only a token replaces an unusable certificate.
	caFile, remedy := fileOf(m.Dir, "ca"), Rejoin(m.Kind, m.Name)
	if m.Kind == datadir.Server {
		remedy = renewRemedy
	}
	authorities, err := read(caFile)
	if err != nil {
		if _, noSpare := spareCA(m); m.Kind == datadir.Server && noSpare != nil {
			remedy = SharedRemedy
		}
		return []Certificate{damaged(caFile, err, remedy)} // The others cannot be verified.
	}
	out := describeAll(authorities, caFile, "muster rotate finish")
	if m.Kind == datadir.Server {
		// Nothing can be renewed without the CA's key, and Worst returns the first damaged file.
		out = append(out, damagedKeys(m)...)
	}
	for _, name := range pairsOf[m.Kind] {
		pair, err := join.LoadPair(m.Dir, name)
		if err != nil {
			out = append(out, damaged(fileOf(m.Dir, name), err, remedy))
			continue
		}
		c := describe(pair.Leaf(), fileOf(m.Dir, name))
		if !c.Status.Usable() {
			c.remedy = remedy
		}
		out = append(out, c)
	}
	return append(out, ofAdmin(m)...)
}

// damagedKeys describes the shared keys of a server that are damaged.
func damagedKeys(m datadir.Member) (out []Certificate) {
	if _, err := pki.LoadCA(join.PKIDir(m.Dir)); err != nil {
		out = append(out, damaged(filepath.Join(join.PKIDir(m.Dir), "ca.key"), err, SharedRemedy))
	}
	if _, err := provision.ServiceAccountKey(m.Dir); err != nil {
		out = append(out, damaged(provision.ServiceAccountKeyFile(m.Dir), err, SharedRemedy))
	}
	return out
}

// ofAdmin describes the kubeconfig in a server's directory.
func ofAdmin(m datadir.Member) (out []Certificate) {
	if path, ok := adminFile(m); ok {
		if access, err := kubeconfig.LoadUser(path, ""); err != nil {
			out = append(out, damaged(path, err, renewRemedy))
		} else if access.KeyPair != nil {
			out = append(out, describe(access.KeyPair.Leaf(), path))
		}
	}
	return out
}

// OfAccess returns a kubeconfig's CAs and its client certificate, if any.
func OfAccess(access kubeconfig.Access) ([]Certificate, error) {
	ca := access.CAPEM()
	authorities, err := pki.ParseBundle(ca)
	if err != nil && len(ca) > 0 { // Without a CA, the system roots apply.
		return nil, fmt.Errorf("read the CA of %s: %w", access.File, err)
	}
	out := describeAll(authorities, access.File, "muster rotate kubeconfig")
	if access.KeyPair != nil {
		out = append(out, describe(access.KeyPair.Leaf(), access.File))
	}
	return out, nil
}

// Worst returns the certificate that needs attention most urgently, or the one that expires first.
func Worst(all []Certificate) Certificate {
	if len(all) == 0 {
		return Certificate{}
	}
	rank := func(c Certificate) int {
		if c.IsCA && c.Status == NotYetValid { // It blocks every renewal and repair.
			return -1
		}
		return slices.Index([]Status{Damaged, NotYetValid, Expired, Expiring, OK}, c.Status)
	}
	return slices.MinFunc(all, func(a, b Certificate) int { return cmp.Or(rank(a)-rank(b), a.Expires.Compare(b.Expires)) })
}
