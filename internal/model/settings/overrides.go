package settings

import (
	"net/netip"
	"time"

	"github.com/musterhq/muster/internal/model/lbpool"
)

// Short names for the table of keys.
type (
	duration = time.Duration
	pool     = lbpool.Pool
	networks = []netip.Prefix
)

// Overrides are the values from the cluster that replace a process's flags. A nil field means that the flag applies.
type Overrides struct {
	// BackupDestination replaces --backup-to and all --backup-s3-* flags.
	BackupDestination *Destination
	BackupEvery       *time.Duration
	BackupKeep        *int
	BackupVerifyMiB   *int
	BackupVolumes     *bool

	LoadBalancerPool       *lbpool.Pool
	Overlay                *string
	TrustedNetworks        *[]netip.Prefix
	Disable                *[]string
	TerminatedPodThreshold *int
	UnreachableSeconds     *int64
	NotReadySeconds        *int64
	SeccompDefault         *bool
	ServiceAccountIssuers  *[]string
	ServiceAccountKeysURI  *string
	APIAudiences           *[]string
	DashboardHost          *string
	DashboardIssuer        *string
	DashboardPort          *uint16
	RemoveDeadAfter        *time.Duration
	RaiseLevelAfter        *time.Duration
	// DashboardSecrets and AuthenticationConfig are the contents of their files.
	DashboardSecrets     *string
	AuthenticationConfig *string
	// TLSNames add to a server's own --tls-san.
	TLSNames *[]string
}

// Destination is where backups are stored. An empty Location means each server's own disk.
type Destination struct {
	Location, Endpoint, Region, Addressing string
	// Credentials and CA are the contents of their files.
	Credentials, CA string
	CredentialChain bool
}

// Or returns an override, or the value of the flag if the override is nil.
func Or[T any](override *T, flag T) T {
	if override == nil {
		return flag
	}
	return *override
}
