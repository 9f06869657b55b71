package takeover

// OtherDefaultNetwork reports whether Multus has attached a pod with these annotations without Calico or Causeway. Such
// a pod has no link on the host, and its address is not from an IPPool.
func OtherDefaultNetwork(annotations map[string]string) bool {
	return annotations["v1.multus-cni.io/default-network"] != "" && annotations["cni.projectcalico.org/podIPs"] == ""
}
