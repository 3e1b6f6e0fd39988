package summary

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prometheus/prometheus/storage"
	"google.golang.org/grpc"

	summaryv1 "github.com/musterhq/muster/proto/muster/summary/v1"
)

const (
	// maxTransit is the largest difference between two clocks that the request's transit can explain.
	maxTransit = 5 * time.Second
	// maxValues limits the values of one node.
	maxValues = 20_000
	// maxSubjectBytes has space for the longest namespace, kind and name.
	maxSubjectBytes = 512
)

var errInvalid = errors.New("the summary is malformed or too large")

// Service implements muster.summary.v1.SummaryService for a node's store.
type Service struct {
	summaryv1.UnimplementedSummaryServiceServer
	Node  string
	Store storage.Queryable
}

// Summarize returns the node's summary.
func (s Service) Summarize(ctx context.Context, request *summaryv1.SummarizeRequest) (*summaryv1.SummarizeResponse, error) {
	at := time.UnixMilli(request.GetTime())
	if skew := time.Since(time.UnixMilli(request.GetNow())); skew.Abs() > maxTransit {
		at = at.Add(skew)
	}
	values, err := Read(ctx, s.Store, s.Node, at)
	if err != nil {
		return nil, fmt.Errorf("summarize metrics: %w", err)
	}
	response := &summaryv1.SummarizeResponse{}
	subjects := map[Subject]*summaryv1.Subject{}
	for key, value := range values {
		subject := subjects[key.Subject]
		if subject == nil {
			subject = &summaryv1.Subject{Namespace: key.Namespace, Kind: key.Kind, Name: key.Name}
			subjects[key.Subject] = subject
			response.Subjects = append(response.Subjects, subject)
		}
		subject.Metrics = append(subject.Metrics, key.Metric)
		subject.Values = append(subject.Values, value)
	}
	return response, nil
}

// Fetch requests an agent's summary.
func Fetch(ctx context.Context, conn grpc.ClientConnInterface, at time.Time) (Summary, error) {
	request := &summaryv1.SummarizeRequest{Time: at.UnixMilli(), Now: time.Now().UnixMilli()}
	response, err := summaryv1.NewSummaryServiceClient(conn).Summarize(ctx, request)
	if err != nil {
		return nil, err
	}
	out := Summary{}
	for _, s := range response.GetSubjects() {
		subject := Subject{s.GetNamespace(), s.GetKind(), s.GetName()}
		size := len(subject.Namespace) + len(subject.Kind) + len(subject.Name)
		if size > maxSubjectBytes || len(s.GetMetrics()) != len(s.GetValues()) || len(out)+len(s.GetValues()) > maxValues {
			return nil, errInvalid
		}
		for i, id := range s.GetMetrics() {
			value := s.GetValues()[i]
			known := id > 0 && int(id) < len(metrics)
			if known && plausible(value) {
				out[Key{subject, id}] = value
			}
		}
	}
	return out, nil
}
