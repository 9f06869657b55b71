package hop

import "context"

// offload reports whether the flowtable forwards the connection's later packets.
func (p *packet) offload(ctx context.Context) error {
	if p.cfg.Offload == nil || p.isReply() || p.Untracked || p.role != noEgress {
		return nil
	}
	if text := p.cfg.Offload(ctx, p.traced()); text != "" {
		p.Pass("flowtable", "%s", text)
	}
	return nil
}
