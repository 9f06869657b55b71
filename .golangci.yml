# `make lint` runs golangci-lint with this file. So does `golangci-lint run` in a shell or an editor.
version: "2"

issues:
  max-issues-per-linter: 0
  max-same-issues: 0

formatters:
  enable: [gofmt]

linters:
  default: none
  enable:
    - containedctx
    - errcheck
    - errorlint
    - govet
    - ineffassign
    - misspell
    - predeclared
    - staticcheck
    - unparam
    - unused
  settings:
    errcheck:
      exclude-functions: ["(*os.Process).Release"]
    staticcheck:
      checks: ["SA*", "-SA9003", "S1*"] # SA9003 reports empty branches
  exclusions:
    presets: [std-error-handling] # errcheck ignores Close, Flush, Print and os.Remove
    rules:
      # Kubernetes still serves these deprecated fields, and users set them.
      - linters: [staticcheck]
        text: 'SA1019: .*\.(LoadBalancerIP|DeprecatedServiceAccount) is deprecated'
    # The Go files of release 0.1.0 are exempt, including lines that were changed later. All other files are checked in
    # full. Never add a file: TestLintExemptions compares this list with that commit. `make lint` still runs gofmt and
    # go vet on all files.
    paths:
      - ^(imports_test)\.go$
      - ^api/v3/(bgpconfiguration|bgpfilter|bgppeer|caliconodestatus|clusterinformation|felixconfiguration)\.go$
      - ^api/v3/(hostendpoint|ipam|ipamhandle|ippool|kubecontrollersconfiguration|networkset|policy|policyrule)\.go$
      - ^api/v3/(register|schema_test|tier|v3_test|zz_generated\.deepcopy)\.go$
      - ^api/v3/gencrds/(main)\.go$
      - ^api/v3/genfacts/(main)\.go$
      - ^api/v3/internal/facts/(facts)\.go$
      - ^bgp/(desired|desired_test|speaker)\.go$
      - ^bgp/child/(child|cli_test|death|death_test|dial|doc|handover|lab_test|landlock|main_test|memory)\.go$
      - ^bgp/child/(memory_test|orphan_test|output|rights_test|sockdiag|spawn|trace|trace_test)\.go$
      - ^bgp/gobgp/(apply|astray_test|choreography|doc|gate|hasten|hasten_test|lab_test|life|main_test)\.go$
      - ^bgp/gobgp/(memory_test|policy|reconcile_test|reconciler|restart_test|rib|rib_test|size_race_test)\.go$
      - ^bgp/gobgp/(size_test|stagger|stagger_test|status|suspects|suspects_test|translate)\.go$
      - ^bgp/speaker/(gather|gather_test|guard|guard_test|log|log_test|memory|memory_test|redact|speaker)\.go$
      - ^cmd/causeway-cni/(main|main_test)\.go$
      - ^cmd/causeway-lab/(commands|demo|main|pods)\.go$
      - ^cmd/causeway/(agent|agent_test|cleanup|controller|controller_test|datastore|folders|folders_test|install)\.go$
      - ^cmd/causeway/(live|main|network|network_test|policy|policystatus|policystatus_test|speaker|status|wiring)\.go$
      - ^cmd/causeway/(wiring_test)\.go$
      - ^cmd/causewayctl/(main|policy)\.go$
      - ^cni-plugin/client/(client|client_test|exchange)\.go$
      - ^cni-plugin/install/(conflist|install_test|programs)\.go$
      - ^cni-plugin/internal/sandbox/(sandbox)\.go$
      - ^cni-plugin/server/(attach|bench_test|chain_test|check|conf|dial_test|fakes_test|gates|handle|keep)\.go$
      - ^cni-plugin/server/(protocol_test|rig_test|server|server_test|socket|upgrade_test)\.go$
      - ^cni-plugin/veth/(check|ends|mend|mend_test|name|netlink|netns|veth|veth_test)\.go$
      - ^cni-plugin/wire/(ready|wire|wire_test)\.go$
      - ^test/docs/(compatibility_test)\.go$
      - ^tools/compat/(compat|warnings)\.go$
      - ^tools/genwarnings/(main)\.go$
      - ^felix/(felix|felix_test|orphans|orphans_test)\.go$
      - ^felix/policy/conntrack/(bench_test|conntrack|cutter|cutter_test|expected_test|export_test|judge|judge_test)\.go$
      - ^felix/policy/conntrack/(live_test|message|rig_test|socket|storm_test|table|table_test)\.go$
      - ^felix/routing/dataplane/(dataplane|dataplane_test|guard|nat|nat_test|overlay|overlay_test)\.go$
      - ^felix/routing/encapguard/(conntrack|encapguard|encapguard_test)\.go$
      - ^felix/policy/enforce/(clean|clean_test|clearance|enforce|enforce_test|explain|explain_test|live_test|status)\.go$
      - ^felix/felixtest/(bite_test|change|delta|differential_test|generate|genpolicy|golden|golden_test|judge)\.go$
      - ^felix/felixtest/(packets|selector|shrink|terse)\.go$
      - ^felix/felixtest/kerneltest/(differential|fire|lab|lab_test|node|packet|scenario)\.go$
      - ^felix/policy/ipset/(adopt|adopt_test|bench_test|crowd|export_test|host|hurry|hurry_test|iface_test|ipset|kernel)\.go$
      - ^felix/policy/ipset/(member|message|reconciler|remove|remove_test|rig_test|round|scenario_test|set|wait_test)\.go$
      - ^felix/policy/ipset/(walk_test)\.go$
      - ^felix/policy/ipset/ipsettest/(kernel)\.go$
      - ^felix/policy/iptables/(backend|bench_test|diff|encapguard|encapguard_test|export_test|force_test|host_test)\.go$
      - ^felix/policy/iptables/(iptables|kernel|membership_test|natoutgoing|natoutgoing_test|policy|policy_test)\.go$
      - ^felix/policy/iptables/(policybench_test|policychange_test|policycount|policydiff_test|policydispatch|policyfan)\.go$
      - ^felix/policy/iptables/(policyframe|policyhost|policymember|policymember_test|policyrig_test|policyrule)\.go$
      - ^felix/policy/iptables/(policyrule_test|policyset|policywait|reconciler|release_test|remove|reversepath)\.go$
      - ^felix/policy/iptables/(reversepath_test|rig_test|rule|save|scenario_test|table|verify|walk_test|watch|write)\.go$
      - ^felix/policy/iptables/iptablestest/(fake|rule)\.go$
      - ^felix/routing/link/(detect|link|link_test|notices|read|run_test|uplinks)\.go$
      - ^felix/policy/nftables/(add_bench_test|add_test|again_test|bench_test|counters|edit|export_test|fan|frame)\.go$
      - ^felix/policy/nftables/(heal_test|host|kernel|message|nftables|object|plan|policydiff_test|refused_test|remove)\.go$
      - ^felix/policy/nftables/(rig_test|rule|rule_test|ruleset|steps|table)\.go$
      - ^felix/routing/overlay/(fake_test|live_test|overlay|overlay_test|real_test|stage)\.go$
      - ^felix/policy/(bench_test|compile|compile_test|engine_test|fan|fan_test|fanuse|flush|index|ir|labels)\.go$
      - ^felix/policy/(marks|marks_test|nets|objects|oracle_test|policy|program|render|set|survey|survey_test)\.go$
      - ^felix/policy/(tier_test|walk_test)\.go$
      - ^felix/routing/route/(bench_test|core|divert|divert_test|fake_test|fib|golden_test|guard|guard_test|message)\.go$
      - ^felix/routing/route/(nexthop|plan|real_test|route|scenario_test|socket|status|table_test|view|walk_real_test)\.go$
      - ^felix/policy/trace/(match|trace|trace_test|way)\.go$
      - ^felix/routing/tunnel/(cost_test|device|error_test|ethtool|fake_test|golden_test|keep_test|kernel|neigh|notice)\.go$
      - ^felix/routing/tunnel/(plan|plan_test|scenario_test|status|traffic_test|tunnel|world_test)\.go$
      - ^internal/datastore/announce/(announce|believe_test|datagram|keyring|queue|real_test|senders|socket|status)\.go$
      - ^internal/datastore/blockroutes/(blockroutes|blockroutes_test)\.go$
      - ^internal/controller/(announcekey|block|choice|controller|defaults|defaults_test|departed|departed_test)\.go$
      - ^internal/controller/(doc|examiner|founder|ledger|ledger_test|loadbalancer|metrics|policy|pool|pool_test)\.go$
      - ^internal/controller/(pools|serve|service|service_test|sweeper|term|view|worker)\.go$
      - ^internal/deps/(deps)\.go$
      - ^internal/process/heap/(heap|heap_test)\.go$
      - ^internal/datastore/kubeapi/(kubeapi)\.go$
      - ^internal/model/(endpoint|felix|model|nat|policy|policy_test|route|tunnel)\.go$
      - ^internal/datastore/node/(address|annotations|clear|condition|events|node|node_test|policy|policy_test)\.go$
      - ^internal/kernel/nodeaddr/(choose|follow|nodeaddr|nodeaddr_test)\.go$
      - ^internal/process/reconcile/(reconcile|reconcile_test)\.go$
      - ^internal/match/selector/(compose|index|index_test|parse|selector|selector_test)\.go$
      - ^internal/status/(metrics|policy|policy_test|policymetrics|server|status|status_test)\.go$
      - ^internal/process/task/(task|task_test)\.go$
      - ^internal/datastore/watch/(bgp|build|encap_test|felix|felix_test|felixencap|ipam|node|password_test|policies)\.go$
      - ^internal/datastore/watch/(policies_test|policy_test|policycluster|policyexpected_test|policyform|policyhost)\.go$
      - ^internal/datastore/watch/(policykinds|policykube|policylocal|policypod|policyremote|policyremote_test|policyrules)\.go$
      - ^internal/datastore/watch/(policysink|policysink_test|publish|secrets|secrets_test|terminating_test|watch)\.go$
      - ^internal/datastore/watch/(watch_test)\.go$
      - ^internal/datastore/watch/file/(bench_test|document|document_test|folder|folder_test|policy_test|read|source)\.go$
      - ^internal/datastore/watch/file/(source_test|strict)\.go$
      - ^internal/datastore/watch/kube/(announced_test|announcekey|blocks|blocks_test|feed|feeds|ignored|kube_test|log)\.go$
      - ^internal/datastore/watch/kube/(policy|policy_test|policydynamic|raw|source|status|table|workload)\.go$
      - ^internal/datastore/watch/last/(last|last_test|policy|policy_test)\.go$
      - ^ipam/(assign|block|blocks|blocks_test|borrow|box_test|claims|displaced_test|frame|hosts|hosts_test|ipam)\.go$
      - ^ipam/(ipam_test|journal|journal_test|outside|pools|pools_test|private_test|problems|refill|removed_test)\.go$
      - ^ipam/(rest_test|resync|run|stash_test|state|tunnels|tunnels_faults_test|tunnels_test|walk_test|why)\.go$
      - ^ipam/file/(file|file_test|manifest)\.go$
      - ^ipam/ipamtest/(model|store|walk)\.go$
      - ^ipam/kube/(kube|mend|object|overlap)\.go$
      - ^ipam/manifest/(manifest)\.go$
      - ^test/bench/(attach|encap|fib|fib_test|intake|machine|main|memory|packet|policy|policy_test|policyapi)\.go$
      - ^test/bench/(policychange|policycluster|policyprobe|policyreport|policystart|policytraffic|process|report)\.go$
      - ^test/bench/(report_test|runtime|stats|stats_test)\.go$
      - ^test/bench/hello/(main)\.go$
      - ^test/bench/watchers/(cluster|main)\.go$
      - ^test/cluster/(cluster|cluster_test|controlplane|fabric|install|logs|node|pod)\.go$
      - ^test/cluster/admission/(allocator_test|blocks_test|main_test|nodes_test|reporter_test)\.go$
      - ^test/cluster/agent/(agent_test|main_test|netns_test)\.go$
      - ^test/cluster/api/(agree_test|api_test|kubectl_test|refused_test|roundtrip_test)\.go$
      - ^test/cluster/apiserver/(apiserver|apiserver_test|apply|apply_test|backup)\.go$
      - ^test/cluster/bench/(main|measure|report|report_test|stats)\.go$
      - ^test/cluster/bench/driver/(driver|waiting|worker)\.go$
      - ^test/cluster/bench/requests/(requests|requests_test)\.go$
      - ^test/cluster/cmd/cluster/(main)\.go$
      - ^test/cluster/cmd/conformance/(main|read|read_test|record|record_test|run|suites)\.go$
      - ^test/cluster/cmd/kubernetes/(images|main)\.go$
      - ^test/cluster/controller/(announcekey_test|departed_test|founder_test|leader_test|loadbalancer_test)\.go$
      - ^test/cluster/controller/(main_test|policy_test|pool_test)\.go$
      - ^test/cluster/internal/image/(image|image_test)\.go$
      - ^test/cluster/internal/machine/(cgroup|control|enter|init|machine|machine_test|process)\.go$
      - ^test/cluster/internal/pki/(pki)\.go$
      - ^test/cluster/ipam/(cost_test|crd_test|faults_test|main_test|routes_test|store_test|tunnels_test)\.go$
      - ^test/cluster/ipam/(walk_test)\.go$
      - ^test/cluster/kubernetes/containerd/(tools)\.go$
      - ^test/cluster/kubernetes/coredns/(main)\.go$
      - ^test/cluster/kubernetes/e2e/(e2e_test|tools)\.go$
      - ^test/cluster/kubernetes/etcd/(tools)\.go$
      - ^test/cluster/kubernetes/kubernetes/(tools)\.go$
      - ^test/cluster/kubernetes/policyapi/(policyapi_test)\.go$
      - ^test/cluster/kubernetes/sctp/(association|association_test|main)\.go$
      - ^test/cluster/manifests/(manifests_test)\.go$
      - ^test/cluster/rights/(rights|rights_test)\.go$
      - ^test/cluster/rights/cmd/rights/(main)\.go$
      - ^test/cluster/suite/(churn_rest_test|churn_test|connectivity_test|daemons_test|departed_test|direct_test)\.go$
      - ^test/cluster/suite/(doc|killed_test|lastblock_test|ledger_test|loadbalancer_test|outage_test|policy_test)\.go$
      - ^test/cluster/suite/(policyaway_test|policybad_test|policyflow_test|rolling_test|suite_test|traffic_test)\.go$
      - ^test/cluster/suite/(uninstall_test|vxlan_test|workload_test)\.go$
      - ^test/cluster/watch/(announce_test|api_test|backup_test|blocks_test|life_test|main_test|outage_test)\.go$
      - ^test/cluster/watch/(policy_test|secret_test)\.go$
      - ^test/lab/(binds|control|daemon|down|fabric_test|frr|graph|init|inspect|lab|lab_test|links|netns|node)\.go$
      - ^test/lab/(parse|parse_test|pod|reexec|slow|slow_test|state|topology|traffic_test)\.go$
      - ^test/lab/traffic/(counters|ping|report|stream)\.go$
      - ^test/topology/birdtormd5/(birdtormd5_test)\.go$
      - ^test/topology/dualstack/(dualstack_test)\.go$
      - ^test/topology/explain/(explain_test)\.go$
      - ^test/topology/fabric/(fabric)\.go$
      - ^test/topology/onesubnet/(astray_test|ipam_test|manifests_test|nat_test|onesubnet_test|pods_test)\.go$
      - ^test/topology/onesubnet/(routes_test|tools_test)\.go$
      - ^test/topology/operator/(blocks|kernel|manifests|sessions|traffic)\.go$
      - ^test/topology/policy/(agent_test|bad_test|change_test|cut_test|hail_test|host_test|policy_test)\.go$
      - ^test/topology/policy/(spoof_test|start_test)\.go$
      - ^test/topology/policy/probe/(flow|hail|tap)\.go$
      - ^test/topology/routereflectors/(routereflectors_test)\.go$
      - ^test/topology/scenario/(scenario)\.go$
      - ^test/topology/threeracks/(capture_test|change_test|life_test|mode_test|nat_test|path_test|routes_test)\.go$
      - ^test/topology/threeracks/(spoof_test|threeracks_test)\.go$
      - ^test/topology/tworacks/(agent_test|hostile_test|tworacks_test)\.go$
      - ^test/vm/(accel|guest|initramfs|kernel|machine|vm|vm_test)\.go$
      - ^test/vm/cmd/suite/(main)\.go$
      - ^test/vm/cmd/vm/(main)\.go$
      - ^test/vm/suite/(list|suite|suite_test)\.go$
