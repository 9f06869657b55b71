# Prometheus alerts for the conditions in docs/reference/metrics.md. The label instance is the node or the controller replica.
groups:
  - name: causeway-agent
    rules:
      - alert: CausewayNotReady
        expr: "causeway_ready == 0"
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot attach pods or cannot program policy."
          description: "See the line Ready of causewayctl status for the cause."
      - alert: CausewayNetworkUnavailable
        expr: "causeway_node_network_available == 0"
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no BGP session with any of its peers."
          description: "See causewayctl peers."
      - alert: CausewayDatastoreDown
        expr: "causeway_datastore_up == 0"
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot reach its datastore."
          description: "Nothing is removed; policies and routes stay as they were."
      - alert: CausewayObjectNotInForce
        expr: "max by (kind, namespace, name, field) (causeway_problems{effect=\"disabled\"}) > 0"
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} is not applied."
          description: "Run causewayctl problems for the cause."
      - alert: CausewayCriticalFault
        # The omitted codes have alerts of their own.
        expr: 'count by (code) (causeway_faults{severity="critical",code!~"balancer-inactive|bgp-no-session|bgp-peer-held-back|bgp-peers-down|dns-not-learning|egress-pods-blocked|kernel-table-full|policy-not-written|wireguard-no-handshake|wireguard-no-key"})'
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} nodes report the fault {{ $labels.code }}."
          description: "kubectl causeway problems shows the nodes. docs/reference/faults.md has the remedy for the code."
      - alert: CausewayFault
        # The omitted codes have alerts of their own.
        expr: 'count by (code) (causeway_faults{severity="warning",code!~"balancer-node-unreachable|conntrack-nearly-full|datastore-unavailable|link-probes-down|object-not-applied|packet-loss|path-dead|policy-waiting"})'
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} nodes report the fault {{ $labels.code }}."
          description: "kubectl causeway problems shows the nodes. docs/reference/faults.md has the remedy for the code."
      - alert: CausewayKernelTableFull
        expr: "max_over_time(causeway_kernel_table_full[5m]) == 1"
        labels: {severity: critical}
        annotations:
          summary: "The table {{ $labels.table }} of {{ $labels.instance }} is full, and the kernel drops packets."
          description: "causewayctl status shows the sysctl to raise."
      - alert: CausewayConntrackNearlyFull
        expr: "causeway_kernel_table_entries{table=\"conntrack\"} > 0.9 * (causeway_kernel_table_limit > 0)"
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The conntrack table of {{ $labels.instance }} is more than 90 % full."
          description: "Raise net.netfilter.nf_conntrack_max, or conntrack.maxPerCore of kube-proxy."
      - alert: CausewayDrainedForLong
        expr: "causeway_node_drained == 1"
        for: 4h
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }} has been drained for four hours."
          description: "Run causewayctl drain --undo to return it to service."
      - alert: CausewayNodeAddressChanged
        expr: "increase(causeway_node_address_changes_total[10m]) > 0"
        labels: {severity: warning}
        annotations:
          summary: "The address of {{ $labels.instance }} has changed."
          description: "Its BGP sessions and tunnels were reset. --ip-autodetection-method chooses the address."
      - alert: CausewayBGPPeerDown
        expr: "causeway_bgp_peer_established == 0"
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no BGP session with {{ $labels.peer }}."
          description: "See causewayctl peers, column NOTE."
      - alert: CausewayBGPNoSession
        expr: "max by (instance) (causeway_bgp_peer_established) == 0"
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no BGP session at all."
          description: "Its pods lose their routes when graceful restart ends. See causewayctl peers."
      - alert: CausewayBGPPeerHeldBack
        expr: "causeway_bgp_peer_held_back == 1"
        labels: {severity: critical}
        annotations:
          summary: "Messages from {{ $labels.peer }} crashed the BGP speaker of {{ $labels.instance }}."
          description: "The session is retried after a hold-down time. Upgrade or restart the peer."
      - alert: CausewayBGPRoutesLost
        expr: "causeway_bgp_peer_routes{direction=\"received\"} < 0.5 * (causeway_bgp_peer_routes{direction=\"received\"} offset 15m)"
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has less than half as many routes from {{ $labels.peer }} as 15 minutes ago."
          description: "Check the peer's routes and export policy."
      - alert: CausewayBFDDown
        expr: "causeway_bfd_session_up == 0"
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The BFD session from {{ $labels.instance }} to {{ $labels.peer }} is down."
          description: "No route uses this peer meanwhile."
      - alert: CausewayBFDUnsteady
        expr: "increase(causeway_bfd_path_losses_total[1h]) > 3"
        labels: {severity: warning}
        annotations:
          summary: "The BFD session from {{ $labels.instance }} to {{ $labels.peer }} is flapping."
          description: "Check cables and optics, or use longer BFD intervals."
      - alert: CausewaySpeakerDied
        expr: "increase(causeway_speaker_restarts_total[1h]) > 0"
        labels: {severity: warning}
        annotations:
          summary: "The BGP speaker of {{ $labels.instance }} restarted."
          description: "See the agent's log for the cause."
      - alert: CausewayLearnedRoutesLost
        expr: "causeway_routes{owner=\"bgp\"} < 0.5 * (causeway_routes{owner=\"bgp\"} offset 15m)"
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has less than half as many BGP routes as 15 minutes ago."
          description: "See causewayctl peers."
      - alert: CausewayNextHopUnresolved
        expr: "causeway_route_nexthops_unresolved > 0"
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot resolve {{ $value }} next hops."
          description: "causewayctl status lists them."
      - alert: CausewayRouteConflict
        expr: "causeway_route_conflicts > 0"
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Routes of other software conflict with Causeway's routes on {{ $labels.instance }}."
          description: "Remove them, or give them another metric."
      - alert: CausewayRoutesLeftOut
        expr: "causeway_routes_left_out > 0"
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} ignores received routes that would divert the address of a node or a peer."
          description: "Filter these routes at the peer that advertises them."
      - alert: CausewayRouteErrors
        expr: "causeway_route_errors > 0"
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The kernel of {{ $labels.instance }} rejects {{ $value }} routes."
          description: "causewayctl status lists them."
      - alert: CausewayServicesWithdrawn
        expr: "causeway_service_routes == 0 and max_over_time(causeway_service_routes[1h]) > 0 unless on (instance) causeway_node_drained == 1"
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has withdrawn all Service routes."
          description: "Run causewayctl service NAMESPACE/NAME for the cause."
      - alert: CausewayTunnelDown
        expr: "causeway_tunnel_up == 0"
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.device }} of {{ $labels.instance }} is down."
          description: "Run causewayctl status for the cause."
      - alert: CausewayTunnelPeersMissing
        expr: "causeway_tunnel_peers_missing > 0"
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.device }} of {{ $labels.instance }} lacks entries for {{ $value }} nodes."
          description: "Run causewayctl status for the cause."
      - alert: CausewayTunnelErrors
        expr: "causeway_tunnel_errors > 0"
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.device }} of {{ $labels.instance }} could not be configured correctly."
          description: "Run causewayctl status for the cause."
      - alert: CausewayWireGuardDown
        expr: "causeway_wireguard_up == 0"
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no WireGuard device for {{ $labels.family }}."
          description: "Run causewayctl status for the cause."
      - alert: CausewayWireGuardPeersMissing
        expr: "max by (family, state) (causeway_wireguard_nodes{state!=\"encrypted\"}) > 0"
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} nodes have no WireGuard tunnel for {{ $labels.family }} ({{ $labels.state }})."
          description: "Their pods' traffic is dropped or not encrypted. causewayctl problems names the nodes."
      - alert: CausewayEgressUnreachable
        expr: "count by (address, gateway) (causeway_egress_address_reachable == 0) > 0"
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} nodes reach no holder of the egress address {{ $labels.address }} of {{ $labels.gateway }}."
          description: "Run kubectl causeway egress, and kubectl causeway routes for the address."
      - alert: CausewayEgressSeveralActive
        expr: "sum by (address, gateway) (causeway_egress_address_active) > 1"
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} nodes are active for the egress address {{ $labels.address }} of {{ $labels.gateway }}."
          description: "The routers must prefer the shortest AS path. kubectl causeway egress shows which nodes disagree."
      - alert: CausewayEgressUnsteady
        expr: "max by (address, gateway) (increase(causeway_egress_holder_changes_total[1h])) > 10"
        labels: {severity: warning}
        annotations:
          summary: "The egress address {{ $labels.address }} of {{ $labels.gateway }} keeps moving between nodes."
          description: "Check the BGP and BFD sessions of its holders with kubectl causeway peers."
      - alert: CausewayEgressPodsBlocked
        expr: "causeway_egress_blocked_pods > 0"
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} pods on {{ $labels.instance }} have no usable egress gateway."
          description: "Their outgoing packets are dropped. kubectl causeway egress shows the reasons."
      - alert: CausewayBalancerInactive
        expr: "causeway_balancer_active == 0"
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} lacks the current rules of the balancer."
          description: "It can drop the balanced connections. kubectl causeway problems shows the reason."
      - alert: CausewayBalancerNodesUnreachable
        expr: "max(causeway_balancer_unreachable_nodes) > 0"
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} nodes with endpoints do not reply through the balancer's tunnel."
          description: "Their pods get no new connections from other nodes. kubectl causeway problems names them."
      - alert: CausewayPacketLoss
        # One alert for each fault. The second operand omits an ambiguous diagnosis if another node has the exact one.
        # The range keeps an intermittent fault in one alert.
        expr: >-
          avg by (fault) (last_over_time(causeway_link_fault_loss_ratio[5m]))
          unless on (fault) (
            last_over_time(causeway_link_fault_loss_ratio{exact="false"}[5m])
            and on (cause) last_over_time(causeway_link_fault_loss_ratio{exact="true"}[10m])
          )
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.fault }} loses {{ $value | humanizePercentage }} of packets."
          description: "kubectl causeway problems shows the direction, the packet sizes and the hops."
      - alert: CausewayDeadPaths
        expr: "count(causeway_link_dead_paths > 0)"
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} nodes have routed paths that deliver no packet."
          description: "kubectl causeway problems lists the paths."
      - alert: CausewayLinkProbesDown
        expr: "count(causeway_link_probes_up == 0 or on (instance) (causeway_link_probe_peers{state=\"replying\"} == 0 and on (instance) causeway_link_probe_peers{state=\"silent\"} > 0))"
        for: 30m
        labels: {severity: info}
        annotations:
          summary: "{{ $value }} nodes exchange no link probes, so their packet loss is not detected."
          description: "kubectl causeway test --links shows the reason."
      - alert: CausewayDNSNotLearning
        expr: "causeway_dns_learning == 0"
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} learns no addresses from DNS answers."
          description: "Rules with DNS names allow no new address. Run kubectl causeway status for the node."
      - alert: CausewayDNSAnswersLate
        expr: "increase(causeway_dns_answers_late_total[10m]) > 0"
        labels: {severity: warning}
        annotations:
          summary: "DNS answers on {{ $labels.instance }} reach pods before their addresses are allowed."
          description: "First packets may be denied. Check the agent's CPU, and policy errors in kubectl causeway status."
      - alert: CausewayDNSOverruns
        expr: "increase(causeway_dns_overruns_total[10m]) > 0"
        labels: {severity: warning}
        annotations:
          summary: "DNS packets pass {{ $labels.instance }} unread."
          description: "Their addresses stay closed. Check the agent's CPU, and look for a pod that floods DNS."
      - alert: CausewayDNSEvicted
        expr: "increase(causeway_dns_evicted_total[10m]) > 0"
        labels: {severity: warning}
        annotations:
          summary: "A limit removes learned addresses on {{ $labels.instance }}."
          description: "kubectl causeway dns lists them. Narrow wildcards, lower dnsExtraTTL or allow networks instead."
      - alert: CausewayEncapsulatedDropped
        expr: "increase(causeway_encapsulated_dropped_total[10m]) > 0"
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} drops encapsulated packets from addresses that do not belong to a node."
          description: "causewayctl status lists the senders."
      - alert: CausewayPolicyNotSynced
        expr: "causeway_policy_synced == 0"
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has not synced policy since the agent started, and still enforces the previous rules."
          description: "See causewayctl status."
      - alert: CausewayPolicyWaiting
        expr: "causeway_policy_waiting == 1"
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Policy changes on {{ $labels.instance }} are waiting for objects that could not be read."
          description: "causewayctl status lists them."
      - alert: CausewayPolicyFailing
        expr: "causeway_policy_failing == 1"
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The kernel of {{ $labels.instance }} rejects policy rules."
          description: "Run causewayctl status for the error."
      - alert: CausewayPolicySlow
        expr: "rate(causeway_policy_change_seconds_sum[10m]) / rate(causeway_policy_change_seconds_count[10m]) > 1"
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Policy changes take longer than a second on {{ $labels.instance }}."
          description: "Check the node's CPU load."
      - alert: CausewayPolicyCountersDown
        expr: "causeway_policy_counters_up == 0"
        for: 10m
        labels: {severity: info}
        annotations:
          summary: "The policy counters cannot be read on {{ $labels.instance }}."
          description: "Run causewayctl policy for the cause."
      - alert: CausewayConnectionsNotChecked
        expr: "increase(causeway_policy_connection_round_failures_total[1h]) > 0"
        labels: {severity: warning}
        annotations:
          summary: "Established connections that policy now denies may still be open on {{ $labels.instance }}."
          description: "See the agent's log for the cause."
      - alert: CausewayAnnouncementsFail
        expr: "causeway_announce_listening == 0 or causeway_announce_trouble == 1"
        for: 10m
        labels: {severity: info}
        annotations:
          summary: "Pod address notifications fail on {{ $labels.instance }}, so policy for new pods takes a second or two longer."
          description: "Run causewayctl status for the cause."
      - alert: CausewayAnnouncementsRefused
        expr: "increase(causeway_announce_refused_total{reason=~\"forged|stranger|address\"}[10m]) > 0"
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} rejects pod address notifications as forged or from an invalid sender."
          description: "causewayctl status shows the sender."
  - name: causeway-controller
    rules:
      - alert: CausewayNoLeader
        # The second operand fires if all replicas that were scraped in the last day have disappeared.
        expr: "sum(causeway_controller_leader) != 1 or (0 * count(last_over_time(causeway_controller_leader[1d])) unless sum(causeway_controller_leader))"
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} controller replicas are the leader; there must be one."
          description: "See the log of the controller."
      - alert: CausewayControllerNotReady
        expr: "causeway_controller_ready == 0"
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The controller {{ $labels.instance }} is not ready."
          description: "See its log."
      - alert: CausewayBlocksOfDeletedNodes
        expr: "causeway_controller_departed_nodes > 0"
        for: 1h
        labels: {severity: info}
        annotations:
          summary: "IPAM blocks still refer to {{ $value }} deleted nodes."
          description: "See the log of the controller."
      - alert: CausewayPoolNearlyFull
        expr: "sum by (pool) (causeway_pool_addresses{state=\"in_use\"}) / on (pool) max by (pool) (causeway_pool_capacity_addresses) > 0.8"
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Pods have more than 80 % of the addresses of pool {{ $labels.pool }}."
          description: "Add an IPPool."
      - alert: CausewayPoolExhausted
        expr: "causeway_pool_exhausted == 1"
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Pool {{ $labels.pool }} has no free address."
          description: "Add an IPPool; pods start within seconds."
      - alert: CausewayServiceWithoutAddress
        expr: "causeway_loadbalancer_services_lacking > 0"
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} Services of type LoadBalancer have no address."
          description: "See the Services' events for the cause."
      - alert: CausewayPolicyNotInForce
        expr: "causeway_policy_objects_with_problems{effect=\"disabled\"} > 0"
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} objects of kind {{ $labels.kind }} are not applied."
          description: "kubectl get events -A --field-selector reason=NotInForce"
