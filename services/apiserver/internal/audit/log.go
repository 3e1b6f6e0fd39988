package audit

import (
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"os"
	"slices"
	"time"

	"gopkg.in/natefinch/lumberjack.v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/uuid"
	auditv1 "k8s.io/apiserver/pkg/apis/audit/v1"

	"github.com/musterhq/muster/internal/model/diskpolicy"
	"github.com/musterhq/muster/internal/process/badflag"
	"github.com/musterhq/muster/internal/process/retention"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
)

// Config configures the audit log.
type Config struct {
	// PolicyFile holds the audit policy. Without one, nothing is logged.
	PolicyFile string
	// Path of the log; "-" is the standard output.
	Path string
	// MaxAge is the number of days and MaxBackups the number of rotated files to keep; 0 disables the limit.
	// MaxSize is the size in MiB at which the file is rotated; 0 means 100.
	MaxAge, MaxBackups, MaxSize int
	// Eviction is the threshold above which a log with neither limit gives way.
	Eviction diskpolicy.Threshold
}

// Log writes audit events. A nil Log discards them. It is safe for concurrent use.
type Log struct {
	policy     *auditv1.Policy
	out        io.Writer
	authorizer *auth.Authorizer
	logger     *slog.Logger
}

// Open returns the log, or nil if auditing is disabled. The authorizer supplies the reasons for decisions.
func Open(c Config, authorizer *auth.Authorizer, logger *slog.Logger) (*Log, error) {
	if c.PolicyFile == "" && c.Path == "" {
		return nil, nil
	}
	if c.PolicyFile == "" || c.Path == "" {
		err := errors.New("open audit log: both a policy (--audit-policy-file) and a path (--audit-log-path) are needed")
		return nil, badflag.MarkAll(err, "audit-policy-file", "audit-log-path")
	}
	policy, err := LoadPolicy(c.PolicyFile)
	if err != nil {
		return nil, badflag.Mark("audit-policy-file", err)
	}
	var out io.Writer = os.Stdout
	if c.Path != "-" {
		file := &expiringFile{
			Logger: &lumberjack.Logger{Filename: c.Path, MaxBackups: c.MaxBackups, MaxSize: c.MaxSize},
			maxAge: time.Duration(min(c.MaxAge, maxDays)) * 24 * time.Hour, clock: retention.New(nil), logger: logger.With("component", "audit"),
		}
		file.unlimited = c.MaxAge == 0 && c.MaxBackups == 0
		file.eviction = c.Eviction
		if _, err := file.Write(nil); err != nil {
			return nil, badflag.Errorf("audit-log-path", "open audit log: %w", err)
		}
		out = file
	}
	return New(policy, out, authorizer, logger), nil
}

// New returns a log that writes to out, which must be safe for concurrent use.
func New(policy *auditv1.Policy, out io.Writer, authorizer *auth.Authorizer, logger *slog.Logger) *Log {
	return &Log{policy: policy, out: out, authorizer: authorizer, logger: logger.With("component", "audit")}
}

// Close closes the file.
func (l *Log) Close() error {
	if l == nil {
		return nil
	}
	if c, ok := l.out.(*expiringFile); ok {
		return c.Close()
	}
	return nil
}

// Call describes a request when it is received.
type Call struct {
	// Request holds the request's attributes. Its user may be impersonated.
	auth.Request
	// Version is the requested API version.
	Version string
	// ID is the audit ID, if the client supplied one.
	ID string
	// URI and UserAgent are as the client sent them.
	URI, UserAgent string
	SourceIPs      []string
}

// Begin records the RequestReceived stage and returns the entry for the later stages, or nil if the policy
// logs nothing for the request.
func (l *Log) Begin(c Call) *Entry {
	if l == nil {
		return nil
	}
	as := c.User
	c.User = as.Presented()
	if as.By != nil {
		c.User = *as.By
	}
	config := configOf(l.policy, &c.Request)
	if config.level == auditv1.LevelNone || config.level == "" {
		return nil
	}
	e := &Entry{log: l, config: config, event: auditv1.Event{
		TypeMeta: metav1.TypeMeta{Kind: "Event", APIVersion: auditv1.SchemeGroupVersion.String()},
		Level:    config.level, AuditID: types.UID(c.ID), RequestURI: c.URI, Verb: c.Verb, User: c.User.Info(),
		SourceIPs: c.SourceIPs, UserAgent: truncated(c.UserAgent), RequestReceivedTimestamp: metav1.NowMicro(),
	}}
	if e.event.AuditID == "" {
		e.event.AuditID = uuid.NewUUID()
	}
	if as.By != nil {
		e.event.ImpersonatedUser = new(as.Info())
	}
	if c.Path == "" {
		e.event.ObjectRef = &auditv1.ObjectReference{
			Resource: c.Resource.Resource, Namespace: c.Namespace, Name: c.Name,
			APIGroup: c.Resource.Group, APIVersion: c.Version, Subresource: c.Subresource,
		}
	}
	e.stage(auditv1.StageRequestReceived)
	c.User = as
	e.allowed, e.reason = l.authorizer.Decide(c.Request)
	return e
}

// maxUserAgent is the length at which a user agent is truncated, as in Kubernetes.
const maxUserAgent = 1024

func truncated(agent string) string {
	if len(agent) > maxUserAgent {
		return agent[:maxUserAgent] + "...TRUNCATED"
	}
	return agent
}

// write appends an event to the log. A failure is logged and not retried, because a full disk must not stop
// the cluster.
func (l *Log) write(event *auditv1.Event) {
	line, err := json.Marshal(event)
	if err == nil {
		_, err = l.out.Write(append(line, '\n'))
	}
	if err != nil {
		l.logger.Error("audit event could not be written", "auditID", event.AuditID, "error", err)
	}
}

func (c config) omits(stage auditv1.Stage) bool { return slices.Contains(c.omitStages, stage) }

// now returns a stage's timestamp.
func now() metav1.MicroTime { return metav1.NewMicroTime(time.Now()) }
