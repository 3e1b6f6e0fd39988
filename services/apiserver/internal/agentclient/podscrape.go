package agentclient

import (
	"io"

	podscrapev1 "github.com/musterhq/muster/proto/muster/podscrape/v1"
)

// PodScrape returns a client of a node's PodScrapeService, and its connection, which the caller closes.
func (c *Client) PodScrape(node, address string) (podscrapev1.PodScrapeServiceClient, io.Closer, error) {
	conn, err := c.connect(node, address)
	if err != nil {
		return nil, nil, err
	}
	return podscrapev1.NewPodScrapeServiceClient(conn), conn, nil
}
