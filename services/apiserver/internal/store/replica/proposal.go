package replica

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
)

// Fields of storev1.Command.
const (
	fieldTransactions = 1
	fieldTime         = 2
	// transactionHead is the size of a transaction's tag and length.
	transactionHead = 1 + 4
)

// proposal is a group of transactions that one caller, local or remote, waits for. It is encoded once, at its
// origin. Concatenated encodings form a valid command, so they pass through batches, forwarding and the log
// unchanged.
type proposal struct {
	ctx     context.Context // ends when the caller stops waiting
	encoded []byte          // a Command with only its transactions set
	count   int
	// retried is true if this member retries until the outcome is known. A forwarded proposal is attempted
	// once, and its origin retries.
	retried bool
	// alone keeps other proposals out of its batch.
	alone bool
	// answer is called once, with a result for each transaction or an error. It must not block.
	answer func([]*storev1.Result, error)
}

// fits reports whether more transactions fit in the proposal's log entry.
func (p *proposal) fits(count, bytes int) bool {
	return p.count+count <= maxBatchCount && len(p.encoded)+bytes <= maxBatchBytes
}

// append encodes a transaction whose size SizeVT has just computed.
func (p *proposal) append(tx *storev1.Transaction, size int) error {
	b := protowire.AppendTag(p.encoded, fieldTransactions, protowire.BytesType)
	b = protowire.AppendVarint(b, uint64(size))
	head := len(b)
	b = slices.Grow(b, size)[:head+size]
	if _, err := tx.MarshalToSizedBufferVT(b[head:]); err != nil {
		return err
	}
	p.encoded = b
	p.count++
	return nil
}

// errMalformed marks a forwarded proposal with invalid framing.
var errMalformed = errors.New("proposal is malformed or has the wrong number of transactions")

// checkEncoded checks only that a forwarded proposal can be concatenated with others. Members are trusted, as
// in Raft.
func checkEncoded(encoded []byte, count int) error {
	for len(encoded) > 0 {
		field, kind, n := protowire.ConsumeTag(encoded)
		if n < 0 || field != fieldTransactions || kind != protowire.BytesType {
			return errMalformed
		}
		encoded = encoded[n:]
		_, n = protowire.ConsumeBytes(encoded)
		if n < 0 {
			return errMalformed
		}
		encoded = encoded[n:]
		count--
	}
	if count != 0 {
		return errMalformed
	}
	return nil
}

// batch is a set of proposals that share a log entry.
type batch struct {
	proposals []*proposal
	count     int
	bytes     int
	size      int       // initial number of transactions
	started   time.Time // time of the first attempt
	// begun is the number of transactions applied before the first attempt.
	begun uint64
	// changed is closed when the leader changes after the last attempt.
	changed      <-chan struct{}
	err          error // error of the last attempt
	maybeApplied bool  // an earlier attempt may have succeeded
}

func (b *batch) add(p *proposal) {
	b.proposals = append(b.proposals, p)
	b.count += p.count
	b.bytes += len(p.encoded)
}

// fits reports whether a proposal fits in the batch, which is not empty.
func (b *batch) fits(p *proposal) bool {
	if p.alone || b.proposals[0].alone {
		return false
	}
	return b.count+p.count <= maxBatchCount && b.bytes+len(p.encoded) <= maxBatchBytes
}

// keep drops the proposals for which wanted returns false.
func (b *batch) keep(wanted func(*proposal) bool) {
	was := b.proposals
	b.proposals, b.count, b.bytes = was[:0], 0, 0
	for _, p := range was {
		if wanted(p) {
			b.add(p)
		}
	}
	clear(was[len(b.proposals):])
}

// transactions returns the encoded transactions. The caller must not modify them.
func (b *batch) transactions() []byte {
	if len(b.proposals) == 1 {
		return b.proposals[0].encoded
	}
	return b.join(nil)
}

// command returns the encoded command. It is a copy, because the log retains it while the proposals may be
// retried.
func (b *batch) command(at time.Time) []byte {
	tag := protowire.AppendTag(make([]byte, 0, 1+binary.MaxVarintLen64), fieldTime, protowire.VarintType)
	return b.join(protowire.AppendVarint(tag, uint64(at.UnixNano())))
}

// join concatenates the proposals and a suffix. Unlike make, bytes.Join does not zero the memory first.
func (b *batch) join(suffix []byte) []byte {
	parts := make([][]byte, 0, len(b.proposals)+1)
	for _, p := range b.proposals {
		parts = append(parts, p.encoded)
	}
	return bytes.Join(append(parts, suffix), nil)
}

// answer delivers the results to each proposal.
func (b *batch) answer(results []*storev1.Result) {
	for _, p := range b.proposals {
		p.answer(results[:p.count:p.count], nil)
		results = results[p.count:]
	}
}
