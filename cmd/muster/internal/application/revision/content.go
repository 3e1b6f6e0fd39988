package revision

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/policy/capture"
	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/internal/model/clientinfo"
)

const (
	contentsType corev1.SecretType = "muster.io/application-revisions"
	// digestKey has the digest of the newest revision's content, even if that content is too large to be kept.
	digestKey = "digest"
	// maxStored limits the compressed contents of all revisions to what a Secret holds.
	maxStored = 1000 << 10
	// maxExpanded limits one content.
	maxExpanded = 32 << 20
)

// Content is what a revision deploys. It has secret values.
type Content struct {
	// Objects are manifests in JSON.
	Objects []json.RawMessage `json:"objects"`
	// Namespace, Manager and CheckRollouts are the options of an apply of manifests.
	Namespace     string `json:"namespace,omitempty"`
	Manager       string `json:"manager,omitempty"`
	CheckRollouts bool   `json:"checkRollouts,omitempty"`
	// Domains and Skip are the flags of a Compose project.
	Domains []string `json:"domains,omitempty"`
	Skip    []string `json:"skip,omitempty"`
	// Input has the files that a user has pasted into the dashboard. Unset has the variables that they lacked.
	Input []byte   `json:"input,omitempty"`
	Unset []string `json:"unset,omitempty"`
	// Capture says whether the data is captured before the update to this content, or a rollback from it.
	Capture capture.Mode `json:"capture,omitempty"`
	// Omitted is the digest of the objects that the users of the record's namespace must not read or change, if there are any.
	Omitted string `json:"omitted,omitempty"`
	// Confined is true if a user without cluster-wide permissions has written the content, or a part of it. The server records that.
	Confined bool `json:"-"`
}

// Confine returns the context in which to store or deploy the content. Its writer's limits then also apply to an administrator.
func (c Content) Confine(ctx context.Context) context.Context {
	if c.Confined {
		return clientinfo.SendConfined(ctx)
	}
	return ctx
}

func (c Content) encode() []byte {
	encoded, _ := json.Marshal(c) // The objects are valid JSON.
	return encoded
}

// isNewest reports whether an encoded content is that of the newest revision.
func (s *Store) isNewest(encoded []byte) bool {
	return s.contents != nil && s.record.Newest() != nil && bytes.Equal(s.contents.Data[digestKey], digest(s.record.Number(), encoded))
}

// digest includes the revision, because a user who may not write Secrets adds revisions without contents.
func digest(number int, encoded []byte) []byte {
	return fmt.Appendf(nil, "%d:%x", number, sha256.Sum256(encoded))
}

// Content returns the content of a revision.
func (s *Store) Content(number int) (Content, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.content(number)
}

func (s *Store) content(number int) (Content, error) {
	if s.contents == nil {
		return Content{}, fmt.Errorf("secret/%s has the objects of the revisions, but it is missing, or you may not read it", s.ID.RecordName())
	}
	compressed := s.contents.Data[strconv.Itoa(number)]
	if compressed == nil {
		return Content{}, fmt.Errorf("the objects of revision %d were not kept: all revisions share %d KiB in secret/%s",
			number, maxStored>>10, s.ID.RecordName())
	}
	content, err := decompress(compressed)
	if err != nil { // The error could quote a password.
		return Content{}, fmt.Errorf("revision %d in secret/%s is damaged", number, s.ID.RecordName())
	}
	content.Confined = slices.Contains(application.ConfinedKeys(s.contents), strconv.Itoa(number))
	return content, nil
}

func decompress(compressed []byte) (content Content, err error) {
	reader, err := bounded.Gzip(bytes.NewReader(compressed), maxExpanded)
	if err != nil {
		return content, err
	}
	encoded, err := io.ReadAll(reader)
	if err != nil {
		return content, err
	}
	return content, json.Unmarshal(encoded, &content)
}

// contentsFor returns the Secret's data for a record whose newest revision has an encoded content. It keeps the newest
// contents that fit.
func (s *Store) contentsFor(next application.Record, encoded []byte) map[string][]byte {
	data := map[string][]byte{digestKey: digest(next.Number(), encoded)}
	free := maxStored
	for _, revision := range slices.Backward(next.Revisions) {
		key := strconv.Itoa(revision.Number)
		var compressed []byte
		switch {
		case revision.Number == next.Number():
			compressed = compress(encoded)
		case s.contents != nil:
			compressed = s.contents.Data[key]
		}
		if len(compressed) > 0 && len(compressed) <= free {
			data[key] = compressed
			free -= len(compressed)
		}
	}
	return data
}

// compress returns nil for a content that decompress would reject.
func compress(encoded []byte) []byte {
	if len(encoded) > maxExpanded {
		return nil
	}
	var compressed bytes.Buffer
	writer := gzip.NewWriter(&compressed)
	_, _ = writer.Write(encoded) // A buffer cannot fail.
	_ = writer.Close()
	return compressed.Bytes()
}
