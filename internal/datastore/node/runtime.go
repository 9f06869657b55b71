package node

// ContainerRuntime returns the runtime that the kubelet reports, as "containerd://1.7.27". known is false until the
// Node was read.
func (r *Reporter) ContainerRuntime() (version string, known bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.node == nil {
		return "", false
	}
	return r.node.Status.NodeInfo.ContainerRuntimeVersion, true
}
