package autobackup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/internal/process/wait"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rpc"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	// maxDestinationSize limits a destination with its CA certificates, in bytes. maxUsed of them are in one entry.
	maxDestinationSize = 96 << 10
	// switchTimeout is how long Configure waits for the servers to announce the new destination.
	switchTimeout = 30 * time.Second
)

// Peer is another server.
type Peer struct {
	Name string
	// Connect is nil if the server does not respond.
	Connect func() (*grpc.ClientConn, error)
}

// outcome is the result of one server's test.
type outcome struct {
	*backupv1.TestDestinationResponse
	server string
	err    error
}

// Configure implements BackupService.
func (s *Service) Configure(ctx context.Context, r *backupv1.ConfigureRequest) (*backupv1.ConfigureResponse, error) {
	view, err := s.active(ctx)
	if err != nil {
		return nil, err
	}
	to, opened, err := parseDestination(r.GetDestination())
	if err != nil {
		return nil, err
	}
	outcomes, untested, err := s.testEverywhere(ctx, r.GetDestination(), opened)
	if err != nil {
		return nil, rejectDestination(codes.FailedPrecondition, err)
	}
	out := &backupv1.ConfigureResponse{
		Tested:   serversWith(outcomes, func(outcome) bool { return true }),
		Warnings: s.warnings(to, outcomes, untested),
		Previous: s.otherLocations(view, to.Location),
	}
	if storage.KeepsDeletedFiles(ctx, opened) {
		out.Warnings = append(out.Warnings, "the bucket keeps the versions of deleted files, so old backups stay on your bill: "+
			"add a lifecycle rule that expires noncurrent versions, for example after 30 days")
	}
	if r.GetDryRun() && s.target().Volumes {
		out.HostPaths = s.previewHostPaths(ctx)
	}
	if r.GetDryRun() {
		return out, nil
	}
	latest := usedOf(to.Location, configOf(to).S3)
	latest.Separate = !storage.IsS3(to.Location) && !slices.ContainsFunc(outcomes, outcome.GetOnDataDisk)
	if err := s.remember(ctx, latest); err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	if err := s.config.Cluster.Update(ctx, valuesOf(to), nil); err != nil {
		return nil, rpc.Refused(err)
	}
	s.logger.Info("backup destination stored", "location", to.Location, "caller", caller(ctx))
	if late := s.awaitSwitch(ctx, to, out.GetTested()); len(late) > 0 {
		out.Warnings = append(out.Warnings, "the destination is stored, but is not in use yet on "+strings.Join(late, ", "))
	}
	return out, nil
}

// parseDestination completes and validates a destination. It returns gRPC errors.
func parseDestination(d *backupv1.Destination) (settings.Destination, storage.Storage, error) {
	to := settings.Destination{
		Location:        d.GetLocation(),
		Endpoint:        cmp.Or(strings.TrimRight(d.GetEndpoint(), "/"), storage.AWSEndpoint(d.GetRegion())),
		Region:          d.GetRegion(),
		Addressing:      d.GetAddressing(),
		Credentials:     d.GetCredentials(),
		CredentialChain: d.GetCredentialChain(),
		CA:              d.GetCa(),
	}
	if len(fmt.Sprint(to)) > maxDestinationSize {
		return to, nil, status.Errorf(codes.InvalidArgument, "the destination has more than %d KiB: give only the endpoint's CA certificate", maxDestinationSize>>10)
	}
	opened, err := openChosen(to)
	if err != nil {
		return to, nil, rejectDestination(codes.InvalidArgument, err)
	}
	to.Location = opened.Location()
	return to, opened, nil
}

// withoutCredentials describes a destination for a client that offers to change it.
func withoutCredentials(c storage.Config) *backupv1.Destination {
	return &backupv1.Destination{
		Location:        c.Location,
		Endpoint:        c.S3.Endpoint,
		Region:          c.S3.Region,
		Addressing:      c.S3.Addressing,
		CredentialChain: c.S3.CredentialChain,
		Ca:              c.S3.CA,
	}
}

// testEverywhere tests a destination on all servers that respond, and returns the names of the others.
func (s *Service) testEverywhere(ctx context.Context, d *backupv1.Destination, opened storage.Storage) (outcomes []outcome, untested []string, err error) {
	peers, err := s.config.Cluster.Peers(ctx)
	if err != nil {
		return nil, nil, err
	}
	marker := newTestFile()
	if err := bounded(ctx, opened, marker.write); err != nil {
		return nil, nil, testFailure(opened, []outcome{{server: s.config.Name, err: err}})
	}
	defer func() { _ = bounded(context.WithoutCancel(ctx), opened, marker.remove) }() // A later test removes a leftover.
	request := &backupv1.TestDestinationRequest{Destination: d, Marker: string(marker)}
	var tests sync.WaitGroup
	results := make(chan outcome, len(peers)+1)
	for _, peer := range append(peers, Peer{Name: s.config.Name}) {
		if peer.Connect == nil && peer.Name != s.config.Name {
			untested = append(untested, peer.Name)
			continue
		}
		tests.Go(func() {
			response, err := s.testOn(ctx, peer, request)
			results <- outcome{TestDestinationResponse: response, server: peer.Name, err: err}
		})
	}
	tests.Wait()
	close(results)
	for result := range results {
		outcomes = append(outcomes, result)
	}
	slices.SortFunc(outcomes, func(a, b outcome) int { return strings.Compare(a.server, b.server) })
	return outcomes, untested, testFailure(opened, outcomes)
}

func (s *Service) testOn(ctx context.Context, peer Peer, r *backupv1.TestDestinationRequest) (*backupv1.TestDestinationResponse, error) {
	if peer.Name == s.config.Name {
		return s.TestDestination(ctx, r)
	}
	conn, err := peer.Connect()
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, probeTimeout+writeTimeout)
	defer cancel()
	return backupv1.NewBackupServiceClient(conn).TestDestination(ctx, r)
}

// testFailure names the servers whose test has failed, with the first cause. It returns nil if there are none.
func testFailure(tested storage.Storage, outcomes []outcome) error {
	hasFailed := func(o outcome) bool { return o.err != nil }
	if first := slices.IndexFunc(outcomes, hasFailed); first >= 0 {
		cause := oneLine(errors.New(status.Convert(outcomes[first].err).Message()))
		err := fmt.Errorf("the test of %s failed on %s: %s", tested.Location(), strings.Join(serversWith(outcomes, hasFailed), ", "), cause)
		if fault := storage.FaultOf(outcomes[first].err); fault != nil {
			return &storage.Fault{Field: fault.Field, Reason: fault.Reason, Err: err}
		}
		return err
	}
	apart := serversWith(outcomes, func(o outcome) bool { return !o.GetShared() })
	if len(apart) > 0 && storage.IsS3(tested.Location()) {
		return fmt.Errorf("the endpoint is another S3 server on %s: use an address that is the same for all servers", strings.Join(apart, ", "))
	}
	return nil
}

func serversWith(outcomes []outcome, has func(outcome) bool) (names []string) {
	for _, o := range outcomes {
		if has(o) {
			names = append(names, o.server)
		}
	}
	return names
}

func (s *Service) warnings(to settings.Destination, outcomes []outcome, untested []string) (warnings []string) {
	warnOf := func(servers []string, format string) {
		if len(servers) > 0 {
			warnings = append(warnings, fmt.Sprintf(format, to.Location, strings.Join(servers, ", ")))
		}
	}
	warnOf(untested, "%s was not tested on %s, because there was no response; a server uses the destination when it returns")
	warnOf(serversWith(outcomes, outcome.GetOnDataDisk),
		"%s is on the data disk of %s, so its backups are lost with that disk: mount a network share there, or use S3")
	if !storage.IsS3(to.Location) && storage.IsInMemory(to.Location) {
		warnOf([]string{s.config.Name}, "%s is on a tmpfs of %s, so its backups are lost at the next reboot: mount a network share there, or use S3")
	}
	if slices.ContainsFunc(outcomes, func(o outcome) bool { return !o.GetShared() }) {
		warnings = append(warnings, to.Location+" is not shared between the servers, so each server's backups are lost with that server")
	}
	if configOf(to).S3.HasSessionToken() {
		warnings = append(warnings, "the credentials have a session token, so backups fail when it expires: use permanent credentials")
	}
	if !s.target().Volumes {
		warnings = append(warnings, "backups omit the data of volumes: include it with `muster settings set backup-volumes=true`")
	}
	if s.target().Every == 0 {
		warnings = append(warnings, "backups run only on request: schedule them with `muster settings set backup-every=1h`")
	}
	return warnings
}

// otherLocations returns the servers' explicit destinations, except for one.
func (s *Service) otherLocations(view state.View, except string) (locations []string) {
	for _, known := range s.currentServers(view) {
		if !known.usesOwnDisk() && known.Location != except {
			locations = append(locations, known.Location)
		}
	}
	slices.Sort(locations)
	return slices.Compact(locations)
}

// awaitSwitch waits until the servers have announced a destination, and returns those that have not done so in time.
func (s *Service) awaitSwitch(ctx context.Context, to settings.Destination, servers []string) (late []string) {
	ctx, cancel := context.WithTimeout(ctx, switchTimeout)
	defer cancel()
	late = slices.Clone(servers)
	for {
		announced := s.servers(s.config.Replica.Store().View())
		late = slices.DeleteFunc(late, func(name string) bool { return announced[name].Chosen == identify(&to) })
		if len(late) == 0 || !wait.Sleep(ctx, pollInterval/10) {
			return late
		}
	}
}
