package backup

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"regexp"
	"slices"
	"strings"

	"github.com/musterhq/muster/services/apiserver/backup/storage"
	"github.com/musterhq/muster/services/apiserver/internal/auth/accessrecord"
)

// The limits of the access records that are read from one destination.
const (
	maxAccessFiles = 1000
	maxAccessBytes = 256 << 20
)

var accessNameForm = regexp.MustCompile(`^access-[0-9a-z]+-\d+-[0-9A-Za-z._-]+\.record$`)

// AccessFile is an access record as a destination has it: an age file with an HMAC, followed by the record in JSON.
type AccessFile struct {
	Name    string
	Content []byte
}

// AccessName returns the name of a server's access record. A restored copy has another cluster ID or epoch, and so never
// overwrites a record of the original.
func AccessName(cluster string, epoch uint64, server string) string {
	return fmt.Sprintf("%s%d-%s.record", accessPrefix(cluster), epoch, server)
}

// IsAccessName reports whether a name is one that AccessName returns.
func IsAccessName(name string) bool { return accessNameForm.MatchString(name) }

func accessPrefix(cluster string) string { return "access-" + ShortID(cluster) + "-" }

// ReadAccessFiles returns the access records of all clusters at a destination. After an error, it returns those that it has read.
func ReadAccessFiles(ctx context.Context, from storage.Storage) (files []AccessFile, _ error) {
	listed, err := from.List(ctx, IsAccessName)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("list the access records in %s: %w", from.Location(), err)
	}
	budget := int64(maxAccessBytes)
	for _, f := range listed {
		content, err := readUpTo(ctx, from, f.Name, budget)
		if err != nil {
			return files, fmt.Errorf("read the access record %s in %s: %w", f.Name, from.Location(), err)
		}
		budget -= int64(len(content))
		if budget == 0 || len(files) == maxAccessFiles {
			return files, fmt.Errorf("%s has more than %d access records or %d MiB of them: delete those of other clusters",
				from.Location(), maxAccessFiles, maxAccessBytes>>20)
		}
		files = append(files, AccessFile{Name: f.Name, Content: content})
	}
	return files, nil
}

func readUpTo(ctx context.Context, from storage.Storage, name string, limit int64) ([]byte, error) {
	file, err := from.Open(ctx, name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return io.ReadAll(io.LimitReader(file, limit))
}

// SealAccess returns the content of an AccessFile.
func (k Key) SealAccess(r accessrecord.Record) ([]byte, error) {
	text, err := json.Marshal(r)
	if err != nil {
		return nil, err
	}
	return k.Encrypt(append(k.authenticate(text), text...))
}

// authenticate returns an HMAC that needs the whole key. Encryption needs only its public half.
func (k Key) authenticate(text []byte) []byte {
	mac := hmac.New(sha256.New, []byte("muster access record 1\n"+k))
	mac.Write(text) // It never fails.
	return mac.Sum(nil)
}

// OpenAccess returns the newest readable record of each cluster and epoch. The error names the files of one cluster that
// cannot be read, any of which may be its newest.
func OpenAccess(files []AccessFile, keys []Key, cluster string) (records []accessrecord.Record, unread error) {
	for _, f := range files {
		r, err := f.open(keys)
		if err == nil {
			records = append(records, r)
		} else if strings.HasPrefix(f.Name, accessPrefix(cluster)) {
			unread = errors.Join(unread, fmt.Errorf("read the access record %s: %w", f.Name, err))
		}
	}
	return accessrecord.Newest(records), unread
}

func (f AccessFile) open(keys []Key) (r accessrecord.Record, _ error) {
	plain, _, err := Decrypt(f.Content, keys)
	if err != nil {
		return r, err
	}
	cut := min(len(plain), sha256.Size)
	sum, text := plain[:cut], plain[cut:]
	if !slices.ContainsFunc(keys, func(k Key) bool { return hmac.Equal(sum, k.authenticate(text)) }) {
		return r, errors.New("no server of the cluster has written the file")
	}
	err = json.Unmarshal(text, &r)
	return r, err
}
