package rpc

import (
	"context"
	"strings"

	"google.golang.org/protobuf/types/known/anypb"

	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"

	"github.com/musterhq/muster/internal/process/account"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/wire"
)

const (
	// copiesPerByte is for a response, whose objects are unpacked and then copied into the message.
	copiesPerByte = 2
	// batchedWorkPerByte is the Work of an object that would be too small to count if it were sent alone.
	batchedWorkPerByte = 16
)

// load is what the changes of a request take.
type load struct {
	// sent and stored are the bytes of the objects in the request, and of the objects that the request changes.
	sent, stored int
	work         int
}

func (l *load) add(other load) {
	l.sent += other.sent
	l.stored += other.stored
	l.work += other.work
}

// loadOf measures a request without decoding its objects.
func (s *Service) loadOf(ctx context.Context, request any) (l load) {
	switch r := request.(type) {
	case *apiv1.TransactRequest:
		for _, op := range r.GetOperations() {
			l.add(s.loadOf(ctx, requestIn(op)))
		}
		return l
	case *apiv1.DeleteCollectionRequest:
		if k, err := s.kind(r.GetType()); err == nil {
			l.work = s.objects.CollectionWork(ctx, objects.Target{Kind: k, Namespace: r.GetNamespace()})
		}
		return l
	case *apiv1.CreateRequest:
		l.sent = len(r.GetObject().GetValue())
		if r.GetSubresource() != "" {
			l.stored = s.storedSize(ctx, "create", keyOrName(r.GetKey(), r.GetObject()), r.GetSubresource())
		}
	case *apiv1.UpdateRequest:
		l.sent = len(r.GetObject().GetValue())
		l.stored = s.storedSize(ctx, "update", keyOrName(r.GetKey(), r.GetObject()), r.GetSubresource())
	case *apiv1.UpdateStatusRequest:
		l.sent = len(r.GetObject().GetValue())
		l.stored = s.storedSize(ctx, "update", keyOrName(nil, r.GetObject()), statusSubresource)
	case *apiv1.DeleteRequest:
		l.stored = s.storedSize(ctx, "delete", r.GetKey(), "")
	case *apiv1.PatchRequest:
		l.sent = len(r.GetPatch())
		l.stored = s.storedSize(ctx, "patch", r.GetKey(), r.GetSubresource())
		l.work = objects.Patch{Type: patchTypes[r.GetType()], Data: r.GetPatch()}.Work() + l.stored*account.WorkPerByte
	}
	l.work = max(l.work, (l.sent+l.stored)*account.WorkPerByte)
	if !account.Counts(account.Work, l.work) {
		l.work = (l.sent + l.stored) * batchedWorkPerByte
	}
	return l
}

// keyOrName returns the key, or else the key of an encoded object. Decoding the object reports the errors.
func keyOrName(key *apiv1.ObjectKey, object *anypb.Any) *apiv1.ObjectKey {
	if key != nil {
		return key
	}
	namespace, _ := wire.Field(object.GetValue(), wire.Metadata, wire.Namespace)
	name, _ := wire.Field(object.GetValue(), wire.Metadata, wire.Name)
	return &apiv1.ObjectKey{Type: strings.TrimPrefix(object.GetTypeUrl(), typePrefix), Namespace: string(namespace), Name: string(name)}
}

// storedSize returns the size of the stored object that a key names, or 0.
func (s *Service) storedSize(ctx context.Context, verb string, key *apiv1.ObjectKey, subresource string) int {
	t, err := s.target(key, subresource)
	if err != nil {
		return 0
	}
	if !t.Kind.Namespaced {
		t.Namespace = ""
	}
	return s.objects.StoredSize(ctx, verb, t)
}

// charges are the charges of a request that changes objects.
type charges struct{ buffers, work account.Charge }

func (c *charges) release() {
	c.work.Release()
	c.buffers.Release()
}

// charge waits until the caller's account allows a load. The request is already in memory, so it cannot wait for its buffers.
func (s *Service) charge(ctx context.Context, l load) (c charges, err error) {
	accounts := s.objects.Accounts()
	if bytes := l.sent + l.stored; account.Counts(account.Buffers, bytes) {
		if c.buffers, err = accounts.Try(ctx, account.Buffers, bytes); err != nil {
			return c, err
		}
	}
	if c.work, err = accounts.Take(ctx, account.Work, l.work); err != nil {
		c.release()
	}
	return c, err
}

// exempt reports whether the caller has no account, so that its requests need not be measured.
func exempt(ctx context.Context) bool {
	user, _ := access.UserFrom(ctx)
	return account.Exempt(user)
}

// chargeResponse waits until the caller may have a response with objects of the given size. The charge covers building
// the response. serve.Readers then charges the response until the caller has read it.
func (s *Service) chargeResponse(ctx context.Context, size int) (account.Charge, error) {
	return s.objects.Accounts().Take(ctx, account.Buffers, size*copiesPerByte)
}

// awaitReader waits while the caller's account is full of unread responses. It is for services whose responses have no
// known size.
func (s *Service) awaitReader(ctx context.Context) error {
	const typicalResponse = 64 << 10
	charge, err := s.chargeResponse(ctx, typicalResponse)
	charge.Release()
	return err
}
