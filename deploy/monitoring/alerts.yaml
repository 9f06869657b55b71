# Alerts for Prometheus, by what docs/reference.md says of each metric. instance names the node or the replica.
groups:
  - name: causeway-agent
    rules:
      - alert: CausewayNotReady
        expr: "causeway_ready == 0"
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot attach pods or cannot write policy."
          description: "The line Ready of causewayctl status says why."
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
          summary: "{{ $labels.instance }} does not reach its datastore."
          description: "Nothing is removed; policies and routes stay as they were."
      - alert: CausewayObjectNotInForce
        expr: "max by (kind, namespace, name, field) (causeway_problems{effect=\"disabled\"}) > 0"
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} is not in force."
          description: "causewayctl problems names the reason."
      - alert: CausewayKernelTableFull
        expr: "max_over_time(causeway_kernel_table_full[5m]) == 1"
        labels: {severity: critical}
        annotations:
          summary: "The table {{ $labels.table }} of {{ $labels.instance }} is full, and the kernel drops packets."
          description: "causewayctl status names the sysctl to raise."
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
          description: "causewayctl drain --undo takes it into service again."
      - alert: CausewayNodeAddressChanged
        expr: "increase(causeway_node_address_changes_total[10m]) > 0"
        labels: {severity: warning}
        annotations:
          summary: "The address of {{ $labels.instance }} has changed."
          description: "Its BGP sessions and tunnels started anew. --ip-autodetection-method chooses the address."
      - alert: CausewayBGPPeerDown
        expr: "causeway_bgp_peer_established == 0"
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no BGP session with {{ $labels.peer }}."
          description: "See causewayctl peers, column NOTE."
      - alert: CausewayBGPPeerHeldBack
        expr: "causeway_bgp_peer_held_back == 1"
        labels: {severity: critical}
        annotations:
          summary: "Messages of {{ $labels.peer }} ended the speaker of {{ $labels.instance }}."
          description: "The session is tried again after a while. Upgrade or restart the peer."
      - alert: CausewayBGPRoutesLost
        expr: "causeway_bgp_peer_routes{direction=\"received\"} < 0.5 * (causeway_bgp_peer_routes{direction=\"received\"} offset 15m)"
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.peer }} tells {{ $labels.instance }} less than half of the routes that it told a quarter of an hour ago."
          description: "Look at the router."
      - alert: CausewayBFDDown
        expr: "causeway_bfd_session_up == 0"
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "BFD finds no way from {{ $labels.instance }} to {{ $labels.peer }}."
          description: "No route uses this peer meanwhile."
      - alert: CausewayBFDUnsteady
        expr: "increase(causeway_bfd_path_losses_total[1h]) > 3"
        labels: {severity: warning}
        annotations:
          summary: "The way from {{ $labels.instance }} to {{ $labels.peer }} comes and goes."
          description: "Look at cables and optics, or use longer intervals."
      - alert: CausewaySpeakerDied
        expr: "increase(causeway_speaker_restarts_total[1h]) > 0"
        labels: {severity: warning}
        annotations:
          summary: "The BGP speaker of {{ $labels.instance }} was started anew."
          description: "The agent's log says why."
      - alert: CausewayLearnedRoutesLost
        expr: "causeway_routes{owner=\"bgp\"} < 0.5 * (causeway_routes{owner=\"bgp\"} offset 15m)"
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has less than half of the learned routes that it had a quarter of an hour ago."
          description: "See causewayctl peers."
      - alert: CausewayNextHopUnresolved
        expr: "causeway_route_nexthops_unresolved > 0"
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has no way to {{ $value }} next hops."
          description: "causewayctl status names them."
      - alert: CausewayRouteConflict
        expr: "causeway_route_conflicts > 0"
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Foreign routes stand in the place of ours on {{ $labels.instance }}."
          description: "Remove them, or give them another metric."
      - alert: CausewayRoutesLeftOut
        expr: "causeway_routes_left_out > 0"
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Somebody announces an address to {{ $labels.instance }} that a node or a peer has."
          description: "Filter it at the peer."
      - alert: CausewayRouteErrors
        expr: "causeway_route_errors > 0"
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The kernel of {{ $labels.instance }} refuses {{ $value }} routes."
          description: "causewayctl status names them."
      - alert: CausewayServicesWithdrawn
        expr: "causeway_service_routes == 0 and max_over_time(causeway_service_routes[1h]) > 0 unless on (instance) causeway_node_drained == 1"
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} announces no Service any more."
          description: "causewayctl service NAMESPACE/NAME says why."
      - alert: CausewayTunnelDown
        expr: "causeway_tunnel_up == 0"
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.device }} of {{ $labels.instance }} is down."
          description: "causewayctl status says why."
      - alert: CausewayTunnelPeersMissing
        expr: "causeway_tunnel_peers_missing > 0"
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.device }} of {{ $labels.instance }} lacks {{ $value }} nodes."
          description: "causewayctl status says why."
      - alert: CausewayTunnelErrors
        expr: "causeway_tunnel_errors > 0"
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.device }} of {{ $labels.instance }} is not as it should be."
          description: "causewayctl status says why."
      - alert: CausewayEncapsulatedDropped
        expr: "increase(causeway_encapsulated_dropped_total[10m]) > 0"
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} drops encapsulated packets of addresses that are no node's."
          description: "causewayctl status names the senders."
      - alert: CausewayPolicyNotSynced
        expr: "causeway_policy_synced == 0"
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} still works with the policies of the agent before."
          description: "See causewayctl status."
      - alert: CausewayPolicyWaiting
        expr: "causeway_policy_waiting == 1"
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Changes of policy wait on {{ $labels.instance }} for objects that could not be read."
          description: "causewayctl status names them."
      - alert: CausewayPolicyFailing
        expr: "causeway_policy_failing == 1"
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The kernel of {{ $labels.instance }} refuses rules of policy."
          description: "causewayctl status says which."
      - alert: CausewayPolicySlow
        expr: "rate(causeway_policy_change_seconds_sum[10m]) / rate(causeway_policy_change_seconds_count[10m]) > 1"
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Changes of policy take longer than a second on {{ $labels.instance }}."
          description: "Is the node overloaded?"
      - alert: CausewayPolicyCountersDown
        expr: "causeway_policy_counters_up == 0"
        for: 10m
        labels: {severity: info}
        annotations:
          summary: "The counters of policies cannot be read on {{ $labels.instance }}."
          description: "causewayctl policy says why."
      - alert: CausewayConnectionsNotChecked
        expr: "increase(causeway_policy_connection_round_failures_total[1h]) > 0"
        labels: {severity: warning}
        annotations:
          summary: "Connections that policy forbids may go on, on {{ $labels.instance }}."
          description: "The agent's log says why."
      - alert: CausewayAnnouncementsFail
        expr: "causeway_announce_listening == 0 or causeway_announce_trouble == 1"
        for: 10m
        labels: {severity: info}
        annotations:
          summary: "Policies of other nodes know new pods of {{ $labels.instance }} a second or two late."
          description: "causewayctl status says why."
      - alert: CausewayAnnouncementsRefused
        expr: "increase(causeway_announce_refused_total{reason=~\"forged|stranger|address\"}[10m]) > 0"
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} gets announcements of pods that it does not believe."
          description: "causewayctl status names the node."
  - name: causeway-controller
    rules:
      - alert: CausewayNoLeader
        # The second part: all that there were in the last day are gone.
        expr: "sum(causeway_controller_leader) != 1 or (0 * count(last_over_time(causeway_controller_leader[1d])) unless sum(causeway_controller_leader))"
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} replicas of the controller lead."
          description: "See the log of the controller."
      - alert: CausewayControllerNotReady
        expr: "causeway_controller_ready == 0"
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The controller {{ $labels.instance }} does not work."
          description: "See its log."
      - alert: CausewayBlocksOfDeletedNodes
        expr: "causeway_controller_departed_nodes > 0"
        for: 1h
        labels: {severity: info}
        annotations:
          summary: "Blocks still name {{ $value }} nodes that are deleted."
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
          description: "Their events say why."
      - alert: CausewayPolicyNotInForce
        expr: "causeway_policy_objects_with_problems{effect=\"disabled\"} > 0"
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} objects of kind {{ $labels.kind }} are not in force."
          description: "kubectl get events -A --field-selector reason=NotInForce"
