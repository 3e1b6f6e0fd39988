package rest

import (
	"context"
	"encoding/base64"
	"fmt"
	"net/http"
	"slices"
	"time"

	"golang.org/x/net/websocket"
)

// Kubernetes' WebSocket subprotocols for logs: binary, which is the default, or base64 in text messages.
const (
	binaryProtocol = "binary.k8s.io"
	base64Protocol = "base64.binary.k8s.io"
)

// pickLogProtocol selects the first supported subprotocol that the client offers.
func pickLogProtocol(config *websocket.Config, _ *http.Request) error {
	if len(config.Protocol) == 0 {
		return nil
	}
	for _, p := range config.Protocol {
		if slices.Contains([]string{binaryProtocol, base64Protocol}, p) {
			config.Protocol = []string{p}
			return nil
		}
	}
	return fmt.Errorf("requested protocol(s) are not supported: %v; supports %v", config.Protocol, []string{"", base64Protocol, binaryProtocol})
}

// logOverSocket upgrades the connection and sends the output of read as messages. The first message is empty,
// and signals that the connection is established.
func (c *connector) logOverSocket(w http.ResponseWriter, r *http.Request, read func(context.Context, func([]byte) error) error) {
	serveSocket(r.Context(), w, r, pickLogProtocol, func(ctx context.Context, ws *websocket.Conn) {
		encoded := slices.Equal(ws.Config().Protocol, []string{base64Protocol})
		send := func(data []byte) error {
			if err := ws.SetWriteDeadline(time.Now().Add(c.stall)); err != nil {
				return err
			}
			if encoded {
				return websocket.Message.Send(ws, base64.StdEncoding.EncodeToString(data))
			}
			return websocket.Message.Send(ws, data)
		}
		err := send(nil)
		if err == nil {
			err = read(ctx, send)
		}
		if err != nil {
			c.logger.Debug("log stream interrupted", "path", r.URL.Path, "cause", err)
		}
	})
}
