package apiserver

import (
	"context"
	"errors"
	"net"
	"net/http"
	"path/filepath"
	"time"

	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/timeseries"
	alertsv1 "github.com/musterhq/muster/proto/muster/alerts/v1"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"
	logsv1 "github.com/musterhq/muster/proto/muster/logs/v1"
	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
	seriesv1 "github.com/musterhq/muster/proto/muster/series/v1"
	transferv1 "github.com/musterhq/muster/proto/muster/transfer/v1"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
	undov1 "github.com/musterhq/muster/proto/muster/undo/v1"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rest"
	"github.com/musterhq/muster/services/apiserver/internal/features/alerts"
	"github.com/musterhq/muster/services/apiserver/internal/features/clustersettings"
	"github.com/musterhq/muster/services/apiserver/internal/features/imageregistry"
	"github.com/musterhq/muster/services/apiserver/internal/features/journal"
	"github.com/musterhq/muster/services/apiserver/internal/features/logsearch"
	"github.com/musterhq/muster/services/apiserver/internal/features/metricshistory"
	"github.com/musterhq/muster/services/apiserver/internal/features/metricshistory/promapi"
	"github.com/musterhq/muster/services/apiserver/internal/features/projectactions"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/autobackup"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/capture"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/kept"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/points"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/restore"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/transfer"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/undo"
	"github.com/musterhq/muster/services/apiserver/internal/features/resourcemetrics"
	"github.com/musterhq/muster/services/apiserver/internal/features/view"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/keyring"
)

// exportStallTimeout is how long an export's output may block, as a pager or a password prompt makes it do.
const exportStallTimeout = time.Hour

// features are the services that are built on the Kubernetes API. Only the files features*.go import their packages.
type features struct {
	settings  *clustersettings.Service
	alerts    *alerts.Service
	views     *view.Service
	backups   *autobackup.Service
	restores  *restore.Service
	images    *imageregistry.Registry
	journal   *journal.Journal
	kept      *kept.Secrets
	meter     *resourcemetrics.Meter
	trash     *transfer.Trash
	recovery  *points.Service
	projects  *projectactions.Service
	dashboard dashboardState

	prometheus     *promapi.Handler
	customMetrics  *customMetrics
	metricsHistory *metricshistory.History // nil if disabled
}

// extendObjects adds the features' kinds and admission plugins to the object service.
func (f *features) extendObjects(config *objects.Config, history HistoryConfig) {
	if history.Enabled() { // Only an undo reads the kept Secrets.
		config.Witness = kept.Witness{}
	}
	config.Measures = f.measurers()
	config.Admission.Hooks = append(config.Admission.Hooks, restore.Guard{})
	config.Admission.Checks = append(config.Admission.Checks, f.alertsCheck(), f.settingsCheck())
}

// wireFeatures creates the features, once the core exists.
func (s *Server) wireFeatures(builtIn *registry.Table) error {
	s.features.dashboard.opened = make(chan struct{})
	agents := nodeAgents{s.objects, s.agents}
	s.features.meter = resourcemetrics.New(s.objects, agents)
	s.wireCustomMetrics(agents)
	if err := s.wireSettings(); err != nil {
		return err
	}
	if err := s.wireBackups(); err != nil {
		return err
	}
	s.wireRestores()
	s.features.kept = &kept.Secrets{
		Name: s.config.Name, Replica: s.replica, Authorizer: s.authorizer, Audit: s.beginAudit, Logger: s.config.Logger.With("component", "recovery"),
	}
	s.wireMetricsHistory()
	s.wireAlerts()
	if err := s.openJournal(builtIn); err != nil {
		return err
	}
	return s.wireImageRegistry()
}

// extendREST adds the features' paths and API groups to the REST API.
func (f *features) extendREST(config *rest.Config) {
	config.Authenticator = imageregistry.WithLogin(config.Authenticator)
	config.Extra = map[string]http.Handler{"/v2/": f.images}
	config.Limited = map[string]http.Handler{"/prometheus/": f.prometheus}
	config.Extension = f.customMetrics
}

// registerFeatures registers the features' gRPC services.
func (s *Server) registerFeatures() {
	f := &s.features
	alertsv1.RegisterAlertServiceServer(s.grpc, f.alerts)
	backupv1.RegisterBackupServiceServer(s.grpc, f.backups)
	volumev1.RegisterRestoreServiceServer(s.grpc, f.restores)
	historyv1.RegisterHistoryServiceServer(s.grpc, f.journal)
	logsv1.RegisterLogServiceServer(s.grpc, logsearch.NewService(s.objects, s.agents, s.rpc))
	s.readers.Allow(transferv1.TransferService_Export_FullMethodName, exportStallTimeout)
	transfers := &transfer.Service{Name: s.config.Name, Objects: s.objects, Connect: s.agents.ConnectNode, Audit: s.beginAudit}
	transferv1.RegisterTransferServiceServer(s.grpc, transfers)
	f.trash = transfer.NewTrash(transfers)
	f.trash.Purged = f.kept.Purge
	trashv1.RegisterTrashServiceServer(s.grpc, f.trash)
	undos := undo.New(f.journal, s.objects, f.trash, f.kept)
	f.recovery = &points.Service{
		ClusterID: points.Incarnation(s.config.ClusterID, s.replica.Epoch()), Transfers: transfers, Deletions: undos.ListDeletions,
		Name: s.config.Name, Replica: s.replica, IsLeader: s.replica.IsLeader, Objects: s.objects, Trash: f.trash, Backups: f.restores,
		IsClusterAdmin: s.authorizer.IsClusterAdmin, Audit: s.beginAudit, Logger: s.config.Logger.With("component", "recovery"),
	}
	f.trash.Replace = f.recovery.ReplaceFromTrash
	recoveryv1.RegisterRecoveryServiceServer(s.grpc, f.recovery)
	recoveryv1.RegisterCaptureServiceServer(s.grpc, capture.New(capture.Config{
		Replica: s.replica, Objects: s.objects, Agents: s.agents, Backups: f.backups, IsClusterAdmin: s.authorizer.IsClusterAdmin,
		Audit: s.beginAudit, Logger: s.config.Logger.With("component", "capture"),
	}))
	undov1.RegisterUndoServiceServer(s.grpc, undos)
	if f.metricsHistory != nil { // The other servers query this server's series.
		seriesv1.RegisterSeriesServiceServer(s.grpc, timeseries.NewService(f.metricsHistory.Own()))
	}
	s.registerDashboard()
	s.registerProjects()
}

// featureLoops returns the features' background work. runReplica runs the journal.
func (s *Server) featureLoops() []loop {
	f := &s.features
	loops := []loop{s.serveDashboard, f.images.Run, f.images.CatchUp, f.backups.Run, f.restores.Run, s.atFloor(f.metricsHistory.Run), f.meter.Run}
	loops = append(loops, s.agents.Run, f.recovery.Run, f.projects.Run, f.kept.Run, f.settings.Run)
	loops = append(loops, s.config.Hold.after(f.views.Run), s.config.Hold.after(s.atFloor(f.alerts.Run)))
	return append(loops, f.customMetrics.Run)
}

func (s *Server) wireImageRegistry() (err error) {
	direct := &http.Transport{TLSClientConfig: s.config.KeyPair.PeerTLS(pki.IsServer), ForceAttemptHTTP2: true}
	if dial := s.config.Dial; dial != nil {
		direct.DialContext = func(ctx context.Context, _, address string) (net.Conn, error) { return dial(ctx, address) }
	}
	s.features.images, err = imageregistry.New(imageregistry.Config{
		Dir: filepath.Join(s.config.DataDir, "images"), Replica: s.replica, Peers: s.cluster.RESTAddresses,
		Client: &http.Client{Transport: direct}, Logger: s.config.Logger,
		Name: s.config.Name, Journal: s.features.journal, Floor: s.imagesFloor(),
		Authorizer: s.authorizer,
	})
	s.features.backups.UseRegistry(s.features.images)
	s.features.restores.UseRegistry(s.features.images)
	return err
}

// HistoryConfig holds the retention limits of the change journal.
type HistoryConfig = journal.Settings

// openJournal opens the change journal. Its files are in the Raft directory, because their revisions and keys
// belong to that log: whatever replaces or deletes the log, such as a restore, must take the journal along.
func (s *Server) openJournal(builtIn *registry.Table) (err error) {
	keys := s.replica.Keys()
	if keys == nil {
		keys, err = keyring.InMemory()
		if err != nil {
			return err
		}
	}
	s.features.journal, err = journal.New(journal.Config{
		Settings: s.config.History, Name: s.config.Name, Dir: filepath.Join(s.config.DataDir, "raft", "journal"), Keys: keys,
		Replica: s.replica, Kinds: builtIn, Authorizer: s.authorizer, Audit: s.audit, Logger: s.config.Logger,
		Eviction: s.config.Eviction, Forgotten: s.features.kept.Forget,
	})
	if err == nil && s.config.History.Enabled() {
		s.replica.Attach(s.features.journal)
	}
	return err
}

// runReplica runs the replica and the change journal. The journal stops last, because a snapshot of writes that
// it has not recorded would leave a gap.
func (s *Server) runReplica(ctx context.Context) error {
	recording, stop := context.WithCancel(context.WithoutCancel(ctx))
	recorded := make(chan error, 1)
	go func() { recorded <- s.features.journal.Run(recording) }()
	err := s.replica.Run(ctx)
	stop()
	return errors.Join(err, <-recorded)
}
