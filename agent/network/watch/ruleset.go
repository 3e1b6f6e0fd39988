package watch

import (
	"encoding/binary"
	"errors"
	"fmt"
	"syscall"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// ruleset watches nftables. The socket's mutex guards its fields.
type ruleset struct {
	socket
	watcher *Watcher
	// generation is that of the last transaction that was seen or that this process made.
	generation uint32
	// changes counts the notifications for the tables that Version was called for.
	changes map[table]int
	losses  int
}

type table struct {
	family uint8
	name   string
}

func openRuleset(w *Watcher) (r *ruleset, err error) {
	r = &ruleset{watcher: w, changes: map[table]int{}}
	r.handle, r.lost = r.handleMessage, r.handleLoss
	if r.generation, err = Generation(); err != nil {
		return nil, err
	}
	return r, r.open(unix.NETLINK_NETFILTER, nil, unix.NFNLGRP_NFTABLES)
}

func (r *ruleset) handleMessage(m syscall.NetlinkMessage) {
	// The first attribute is a generation's ID, and the table of any other object.
	first := attribute(m, nl.SizeofNfgenmsg, unix.NFTA_TABLE_NAME)
	if m.Header.Type&0xff == unix.NFT_MSG_NEWGEN && len(first) == 4 {
		r.generation = binary.BigEndian.Uint32(first)
		return
	}
	if first == nil {
		return
	}
	t := table{m.Data[0], unix.ByteSliceToString(first)}
	if _, tracked := r.changes[t]; tracked {
		r.changes[t]++
	}
	r.watcher.publish(Event{Kind: TableChanged, Table: t.name})
}

func (r *ruleset) handleLoss() {
	r.losses++
	r.watcher.publishLoss()
}

// Version counts what has happened to a table outside Quietly.
type Version struct {
	// Changes differs from an earlier value if the table has changed, and Losses if it may have.
	Changes, Losses int
}

// Version returns the current version of a table.
func (w *Watcher) Version(family uint8, name string) Version {
	if w == nil {
		return Version{}
	}
	r, t := w.ruleset, table{family, name}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.control(func(fd int) { _ = r.drain(fd) }) // Run reports errors.
	r.changes[t] += 0                           // starts the count
	return Version{r.changes[t], r.losses}
}

// Quietly calls commit, which makes one nftables transaction, and reports no events for it. The Watcher stops
// listening meanwhile, because the kernel would allocate a page for each set element. If another program's
// transaction comes in between, that counts as a loss of events.
func (w *Watcher) Quietly(commit func() error) error {
	if w == nil {
		return commit()
	}
	r := w.ruleset
	r.mu.Lock()
	defer r.mu.Unlock()
	var listenErr error
	r.control(func(fd int) {
		listenErr = errors.Join(unix.SetsockoptInt(fd, unix.SOL_NETLINK, unix.NETLINK_DROP_MEMBERSHIP, unix.NFNLGRP_NFTABLES), r.drain(fd))
	})
	err := commit()
	if err == nil {
		r.generation++
	}
	r.control(func(fd int) {
		listenErr = errors.Join(listenErr, unix.SetsockoptInt(fd, unix.SOL_NETLINK, unix.NETLINK_ADD_MEMBERSHIP, unix.NFNLGRP_NFTABLES))
	})
	if now, err := Generation(); err != nil || listenErr != nil || now != r.generation {
		r.generation = now
		r.handleLoss()
	}
	return errors.Join(err, listenErr)
}

// Generation returns the ruleset's generation ID, which counts all transactions in the calling thread's network
// namespace.
func Generation() (uint32, error) {
	req := nl.NewNetlinkRequest(unix.NFNL_SUBSYS_NFTABLES<<8|unix.NFT_MSG_GETGEN, 0)
	req.AddRawData([]byte{unix.AF_UNSPEC, unix.NFNETLINK_V0, 0, 0})
	messages, err := req.Execute(unix.NETLINK_NETFILTER, 0)
	if err != nil {
		return 0, fmt.Errorf("get nftables generation: %w", err)
	}
	for _, m := range messages {
		if id := attribute(syscall.NetlinkMessage{Data: m}, nl.SizeofNfgenmsg, unix.NFTA_GEN_ID); len(id) == 4 {
			return binary.BigEndian.Uint32(id), nil
		}
	}
	return 0, errors.New("get nftables generation: empty response")
}
