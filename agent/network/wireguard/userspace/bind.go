package userspace

import (
	"errors"

	"golang.org/x/sys/unix"
	"golang.zx2c4.com/wireguard/conn"
)

// fragmentingBind keeps sending when the path MTU to a peer is below the size of the encrypted packets, or the
// kernel has cached such an MTU. The kernel then rejects a batch (UDP_SEGMENT), but fragments a single packet.
type fragmentingBind struct{ conn.Bind }

// Send implements conn.Bind. A peer discards the packets that it receives twice.
func (b fragmentingBind) Send(packets [][]byte, to conn.Endpoint) error {
	err := b.Bind.Send(packets, to)
	if len(packets) == 1 || (!errors.Is(err, unix.EMSGSIZE) && !errors.Is(err, unix.EINVAL)) {
		return err
	}
	for i := range packets {
		if err := b.Bind.Send(packets[i:i+1], to); err != nil {
			return err
		}
	}
	return nil
}
