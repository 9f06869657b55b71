package cluster

// hostSysctls gives each node the network sysctls of another distribution. All others have the kernel's defaults.
var hostSysctls = map[string]map[string]string{
	// kubeadm or Kubespray, with systemd's 50-default.conf. kubeadm's preflight checks require the forwarding.
	"node1": {
		"net.ipv4.ip_forward":                       "1",
		"net.ipv6.conf.all.forwarding":              "1",
		"net.ipv4.conf.all.rp_filter":               "0",
		"net.ipv4.conf.default.rp_filter":           "2",
		"net.ipv4.conf.default.promote_secondaries": "1",
		"net.ipv4.ip_local_reserved_ports":          "30000-32767",
	},
	// k3s or RKE2 (pkg/agent/syssetup), with RHEL's 50-redhat.conf.
	"node2": {
		"net.ipv4.ip_forward":             "1",
		"net.ipv6.conf.all.forwarding":    "1",
		"net.ipv4.conf.all.rp_filter":     "0",
		"net.ipv4.conf.default.rp_filter": "1",
	},
	// kind (images/base/files/etc/sysctl.d).
	"node3": {
		"net.ipv4.ip_forward":              "1",
		"net.ipv6.conf.all.forwarding":     "1",
		"net.ipv4.conf.all.rp_filter":      "1",
		"net.ipv4.conf.default.rp_filter":  "1",
		"net.ipv4.conf.all.route_localnet": "1",
	},
	// Talos (kernel_param_defaults.go). It does not set net.ipv6.conf.all.forwarding.
	"node4": {
		"net.ipv4.ip_forward":                  "1",
		"net.ipv6.conf.default.forwarding":     "1",
		"net.ipv6.conf.default.accept_ra":      "2",
		"net.ipv4.conf.all.rp_filter":          "0",
		"net.ipv4.conf.default.rp_filter":      "0",
		"net.ipv4.conf.all.send_redirects":     "0",
		"net.ipv4.conf.default.send_redirects": "0",
	},
}
