package announce

// Annotated delivers the addresses from a pod's annotations, which replace the notifications of a Calico node. The
// pod's author can write them too, so addresses that the pod's node cannot have are dropped. It does not block.
func (a *Announcer) Annotated(node string, p Pod) {
	a.mu.Lock()
	err := a.place.admits(node, &p)
	a.mu.Unlock()
	if err != nil {
		a.log.Debug("ignored a pod's address annotation; falling back to the Pod status", "node", node, "error", err)
		return
	}
	a.cfg.Deliver(node, p)
}
