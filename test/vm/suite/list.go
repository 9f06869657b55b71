package suite

import (
	"time"

	"github.com/causeway-net/causeway/test/vm"
)

// List is what runs in the machine, one after the other. A new one is an entry here; its
// fields are explained at Entry. Timeouts leave room for a computer that others use too. What a topology needs is in bin/: make build plugins.
var List = []Entry{
	{Package: "felix/routing/route"},
	{Package: "felix/routing/link"},
	{Package: "felix/diagnostics/capacity"}, // newer kernels do not repeat a table in a dump
	// Both backends; the modules are what iptables-legacy and what iptables-nft use.
	{Package: "felix/policy/iptables", Skip: "EBPF", Slow: 5, Timeout: 40 * time.Minute, Modules: []string{
		"ip_tables", "ip6_tables", "iptable_raw", "ip6table_raw", "iptable_nat", "ip6table_nat", "nf_tables", "nft_compat", "ip_vs"},
		Shows: []string{"this kernel has ipip, and tunl0 sends"}},
	// What needs IPVS or a flowtable; all else of this package any kernel shows.
	{Package: "felix/policy/nftables", Run: "TestPolicyScenarios/IPVS|TestOffloadAgainstGoldenModel", Timeout: 20 * time.Minute,
		Modules: []string{"nf_tables", "ip_vs", "nft_flow_offload"}},
	{Package: "felix/kernel/nft", Run: "TestFeatures", Modules: []string{"nft_queue"}},
	{Package: "felix/kernel/owned", Run: "TestRepair", Slow: 5, Modules: []string{"nft_flow_offload", "nf_flow_table_inet"}},
	{Package: "felix/features/offload", Skip: "EBPF", Newest: true, Slow: 3, Timeout: 15 * time.Minute,
		Modules: []string{"nft_flow_offload", "nf_flow_table_inet", "ipip", "vxlan", "ip_vs"}},
	{Package: "felix/features/offload", Run: "EBPF", NotRelease: true, Slow: 3, Timeout: 20 * time.Minute, Modules: []string{"vxlan", "esp4"}},
	{Package: "felix/features/offload/fastpath", Run: "TestShares|TestRandomChecksums", NotRelease: true, Slow: 3},
	{Package: "felix", OnDemand: true, Run: "TestMissingModules", Slow: 5, Timeout: 30 * time.Minute},
	{Package: "felix/routing/tunnel", Modules: []string{"ipip", "vxlan"}, Shows: []string{"this kernel has ipip, and tunl0 works"}},
	{Package: "felix/routing/overlay", Slow: 5, Timeout: 12 * time.Minute, Modules: []string{"ipip", "vxlan"}, Shows: []string{"this kernel has ipip; longest interruption"}},
	{Package: "felix/handover", Run: "TestCalico328", Slow: 10, Timeout: 15 * time.Minute, Modules: []string{"ipip", "vxlan", "iptable_raw"}, Shows: []string{"this kernel has ipip, and tunl0 was taken and returned"}},
	{Package: "cni-plugin/veth", Modules: []string{"veth"}},
	{Package: "test/topology/tworacks", Slow: 10, Memory: 4096, Timeout: 40 * time.Minute},
	{Package: "test/topology/twotors", Run: "TestLongOffload", Slow: 5, Memory: 4096, Timeout: 10 * time.Minute, Modules: []string{"nft_flow_offload"}},
	{Package: "felix/features/egress", Slow: 5, Timeout: 10 * time.Minute, Modules: []string{"vxlan", "veth", "nft_dup_ipv4", "nft_dup_ipv6", "sch_fq"}},
	{Package: "felix/features/balancer", Slow: 5, Timeout: 20 * time.Minute, Modules: []string{"vxlan", "nft_dup_ipv4", "nft_dup_ipv6", "nft_hash", "sch_fq", "wireguard", "nft_flow_offload"}},
	{Package: "felix/features/linkprobe", Slow: 5, Timeout: 10 * time.Minute, Modules: []string{"nfnetlink_log", "nft_fib_inet", "sch_netem"}},
	{Package: "felix/features/migration", Slow: 5, Modules: []string{"veth"}},
	{Package: "felix/features/migration/transfer", Slow: 5, Timeout: 15 * time.Minute, Modules: []string{"veth", "bridge", "nf_conntrack_netlink"}},
	// The machine has no udev, so /dev/net/tun exists only after its module is loaded.
	{Package: "felix/features/wireguard", Slow: 5, Setup: "modprobe tun", Modules: []string{"wireguard"}},
	// With two labs at a time, packets wait for seconds in the emulated kernel.
	{Package: "test/topology/encryption", Serial: true, Slow: 5, Memory: 4096, Timeout: 40 * time.Minute, Modules: []string{"wireguard", "nft_flow_offload"},
		Shows: []string{"this kernel has WireGuard", "the connections are offloaded"}},
	// With more traffic, two tunnels saturate the emulated processors, and the kernel drops packets.
	{Package: "test/topology/egress", Run: "TestLongFlowtable|TestLongWireGuard", Slow: 20, Memory: 4096, Timeout: 25 * time.Minute,
		Modules: []string{"wireguard", "nft_flow_offload", "vxlan"}, Shows: []string{"this kernel has WireGuard", "the connections are offloaded"}},
	{Package: "test/topology/flows", Run: "TestLongKernel", Slow: 5, Memory: 4096, Timeout: 20 * time.Minute,
		Modules: []string{"nft_flow_offload", "ip_vs", "ipip", "wireguard"}},
	{Package: "test/topology/dnspolicy", Run: "TestLongKernel|TestLongCommands", Slow: 5, Memory: 4096, Timeout: 25 * time.Minute,
		Modules: []string{"nft_queue", "nft_flow_offload", "ip_vs", "wireguard"}},
	{Package: "test/topology/lossy", Run: "TestLongKernel", Slow: 5, Memory: 4096, Timeout: 15 * time.Minute, Modules: []string{"bonding", "nfnetlink_log"}},
	// With IPIP there are three times as many changes of modes; all run here.
	{Package: "test/topology/threeracks", Run: "TestLongThreeRacks", Slow: 5, LightTraffic: true, Memory: 4096, Timeout: 60 * time.Minute, Modules: []string{"ipip", "vxlan"},
		Shows: []string{"this kernel has IPIP, and its scenarios run"}},
	// The test cluster on cgroup v2. The second entry needs `make kubernetes`.
	{Package: "test/cluster/internal/machine", Slow: 5, LoginSession: true, Shows: []string{"cgroup v2, called from 0::" + vm.SessionCgroup}},
	{Package: "test/cluster", OnDemand: true, Run: "TestNodeAlone", Slow: 10, Memory: 4096, Timeout: 30 * time.Minute,
		// The root is an overlayfs, which cannot hold the writable layer of a container.
		Setup:        "mount -t tmpfs -o mode=755 tmpfs /var && ln -s /run /var/run && mkdir -m 1777 /var/tmp",
		LoginSession: true},
	// Needs more than `make test-vm` makes: deploy/scripts/test-containerlab comes here.
	// Each of its steps has a time limit of its own.
	{Package: "test/containerlab", OnDemand: true, Slow: 5, Memory: 6144, Timeout: 4 * time.Hour},
}
