package agentclient

import (
	"context"
	"sync"
	"time"

	"github.com/musterhq/muster/internal/process/tick"
	"github.com/musterhq/muster/internal/transport/serve"
)

const (
	// sweepInterval and maxIdle close an unused connection before its agent does.
	sweepInterval = time.Minute
	maxIdle       = serve.LastingIdle - 2*sweepInterval
	// maxGrown limits the kept connections with grown buffers, of about 40 KiB each.
	maxGrown = 512
)

// pool has at most one idle connection for each node.
type pool struct {
	mu    sync.Mutex
	idle  map[string]*link // by node; nil unless Run is running
	grown int
}

// Run keeps borrowed connections for reuse until ctx ends.
func (c *Client) Run(ctx context.Context) error {
	c.pool.replace(map[string]*link{})
	defer c.pool.replace(nil)
	for tick.Wait(ctx, sweepInterval) {
		c.pool.sweep()
	}
	return nil
}

func (p *pool) replace(idle map[string]*link) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for node := range p.idle {
		p.remove(node).discard()
	}
	p.idle = idle
}

func (p *pool) sweep() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for node, l := range p.idle {
		if time.Since(l.returned) > maxIdle {
			p.remove(node).discard()
		}
	}
}

// take returns nil if the node has no idle connection.
func (p *pool) take(node string) *link {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.remove(node)
}

// remove must be called with the lock held.
func (p *pool) remove(node string) *link {
	l := p.idle[node]
	delete(p.idle, node)
	if l != nil && l.raw.grown {
		p.grown--
	}
	return l
}

// put keeps a connection, or returns false if it will not be reused.
func (p *pool) put(l *link) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	full := p.idle == nil || p.idle[l.node] != nil || (l.raw.grown && p.grown == maxGrown)
	if full || !l.Idle() {
		return false
	}
	if l.raw.grown {
		p.grown++
	}
	l.returned = time.Now()
	p.idle[l.node] = l
	return true
}
