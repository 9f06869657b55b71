# promtool test rules deploy/monitoring/alerts_test.yaml: no alert fires for a healthy cluster, and each alert fires
# when its condition is met.
rule_files: [alerts.yaml]
evaluation_interval: 1m
tests:
  - name: healthy cluster
    interval: 1m
    input_series:
      - {series: 'causeway_ready{instance="n1"}', values: '1x360'}
      - {series: 'causeway_node_network_available{instance="n1"}', values: '1x360'}
      - {series: 'causeway_datastore_up{instance="n1"}', values: '1x360'}
      - {series: 'causeway_problems{instance="n1",kind="BGPPeer",namespace="",name="tor",field=".spec.x",effect="ignored"}', values: '1x360'}
      - {series: 'causeway_kernel_table_full{instance="n1",table="conntrack"}', values: '0x360'}
      - {series: 'causeway_kernel_table_entries{instance="n1",table="conntrack"}', values: '800x360'}
      - {series: 'causeway_kernel_table_limit{instance="n1",table="conntrack"}', values: '1000x360'}
      - {series: 'causeway_node_drained{instance="n1"}', values: '0x360'}
      - {series: 'causeway_node_address_changes_total{instance="n1"}', values: '0x360'}
      - {series: 'causeway_bgp_peer_established{instance="n1",peer="192.0.2.1"}', values: '1x360'}
      - {series: 'causeway_bgp_peer_held_back{instance="n1",peer="192.0.2.1"}', values: '0x360'}
      - {series: 'causeway_bgp_peer_routes{instance="n1",peer="192.0.2.1",direction="received"}', values: '100x300 70x60'}
      - {series: 'causeway_bfd_session_up{instance="n1",peer="192.0.2.1"}', values: '1x360'}
      - {series: 'causeway_bfd_path_losses_total{instance="n1",peer="192.0.2.1"}', values: '0x300 1x60'}
      - {series: 'causeway_speaker_restarts_total{instance="n1"}', values: '0x360'}
      - {series: 'causeway_routes{instance="n1",owner="bgp"}', values: '100x300 0x2 100x58'} # an agent restart
      - {series: 'causeway_route_nexthops_unresolved{instance="n1"}', values: '0x360'}
      - {series: 'causeway_route_conflicts{instance="n1"}', values: '0x360'}
      - {series: 'causeway_routes_left_out{instance="n1"}', values: '0x360'}
      - {series: 'causeway_route_errors{instance="n1"}', values: '0x360'}
      - {series: 'causeway_service_routes{instance="n1"}', values: '3x360'}
      - {series: 'causeway_service_routes{instance="n2"}', values: '3x300 0x60'} # drained a while ago
      - {series: 'causeway_node_drained{instance="n2"}', values: '0x299 1x61'}
      - {series: 'causeway_service_routes{instance="n3"}', values: '0x360'} # advertises no Service
      - {series: 'causeway_tunnel_up{instance="n1",device="tunl0"}', values: '1x360'}
      - {series: 'causeway_tunnel_peers_missing{instance="n1",device="tunl0"}', values: '0x360'}
      - {series: 'causeway_tunnel_errors{instance="n1",device="tunl0"}', values: '0x360'}
      - {series: 'causeway_encapsulated_dropped_total{instance="n1"}', values: '7x360'}
      - {series: 'causeway_wireguard_up{instance="n1",family="IPv4"}', values: '1x360'}
      - {series: 'causeway_wireguard_nodes{instance="n1",family="IPv4",state="encrypted"}', values: '2x360'}
      - {series: 'causeway_wireguard_nodes{instance="n1",family="IPv4",state="no_key"}', values: '0x360'}
      - {series: 'causeway_egress_address_reachable{instance="n1",address="203.0.113.1",gateway="a/red"}', values: '1x360'}
      - {series: 'causeway_egress_address_active{instance="n1",address="203.0.113.1",gateway="a/red"}', values: '1x305 0x55'}
      - {series: 'causeway_egress_address_active{instance="n2",address="203.0.113.1",gateway="a/red"}', values: '0x305 1x55'}
      - {series: 'causeway_egress_holder_changes_total{instance="n1",address="203.0.113.1",gateway="a/red"}', values: '0x305 1x55'}
      - {series: 'causeway_egress_blocked_pods{instance="n1"}', values: '0x360'}
      - {series: 'causeway_balancer_active{instance="n1"}', values: '1x360'}
      - {series: 'causeway_balancer_unreachable_nodes{instance="n1"}', values: '0x360'}
      - {series: 'causeway_dns_learning{instance="n1"}', values: '1x360'}
      - {series: 'causeway_dns_answers_late_total{instance="n1"}', values: '7x360'}
      - {series: 'causeway_dns_overruns_total{instance="n1"}', values: '7x360'}
      - {series: 'causeway_dns_evicted_total{instance="n1"}', values: '7x360'}
      - {series: 'causeway_policy_synced{instance="n1"}', values: '1x360'}
      - {series: 'causeway_policy_waiting{instance="n1"}', values: '0x360'}
      - {series: 'causeway_policy_failing{instance="n1"}', values: '0x360'}
      - {series: 'causeway_policy_change_seconds_sum{instance="n1"}', values: '0+0.1x360'}
      - {series: 'causeway_policy_change_seconds_count{instance="n1"}', values: '0+3x360'}
      - {series: 'causeway_policy_change_seconds_sum{instance="n2"}', values: '9x360'} # nothing changes
      - {series: 'causeway_policy_change_seconds_count{instance="n2"}', values: '2x360'}
      - {series: 'causeway_policy_counters_up{instance="n1"}', values: '1x360'}
      - {series: 'causeway_policy_connection_round_failures_total{instance="n1"}', values: '0x360'}
      - {series: 'causeway_announce_listening{instance="n1"}', values: '1x360'}
      - {series: 'causeway_announce_trouble{instance="n1"}', values: '0x360'}
      - {series: 'causeway_announce_refused_total{instance="n1",reason="late"}', values: '0+1x360'}
      - {series: 'causeway_controller_leader{instance="c1"}', values: '1x360'}
      - {series: 'causeway_controller_leader{instance="c2"}', values: '0x360'}
      - {series: 'causeway_controller_ready{instance="c1"}', values: '1x360'}
      - {series: 'causeway_controller_departed_nodes{instance="c1"}', values: '0x300 2x10 0x50'}
      - {series: 'causeway_pool_addresses{instance="c1",pool="p",state="in_use"}', values: '700x360'}
      - {series: 'causeway_pool_addresses{instance="c1",pool="p",state="free"}', values: '300x360'}
      - {series: 'causeway_pool_capacity_addresses{instance="c1",pool="p"}', values: '1000x360'}
      - {series: 'causeway_pool_exhausted{instance="c1",pool="p"}', values: '0x360'}
      - {series: 'causeway_loadbalancer_services_lacking{instance="c1"}', values: '0x360'}
      - {series: 'causeway_policy_objects_with_problems{instance="c1",kind="Tier",effect="ignored"}', values: '1x360'}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 310m, exp_samples: []}
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 350m, exp_samples: []}

  - name: every alert fires
    interval: 1m
    input_series:
      - {series: 'causeway_ready{instance="n1"}', values: '0x360'}
      - {series: 'causeway_node_network_available{instance="n1"}', values: '0x360'}
      - {series: 'causeway_datastore_up{instance="n1"}', values: '0x360'}
      - {series: 'causeway_problems{instance="n1",kind="BGPPeer",namespace="",name="tor",field="",effect="disabled"}', values: '1x360'}
      - {series: 'causeway_problems{instance="n2",kind="BGPPeer",namespace="",name="tor",field="",effect="disabled"}', values: '1x360'}
      - {series: 'causeway_kernel_table_full{instance="n1",table="neighbour_ipv4"}', values: '0x307 1 0x50'}
      - {series: 'causeway_kernel_table_entries{instance="n1",table="conntrack"}', values: '950x360'}
      - {series: 'causeway_kernel_table_limit{instance="n1",table="conntrack"}', values: '1000x360'}
      - {series: 'causeway_node_drained{instance="n2"}', values: '1x360'}
      - {series: 'causeway_node_address_changes_total{instance="n1"}', values: '0x305 1x60'}
      - {series: 'causeway_bgp_peer_established{instance="n1",peer="192.0.2.1"}', values: '0x360'}
      - {series: 'causeway_bgp_peer_held_back{instance="n1",peer="192.0.2.1"}', values: '1x360'}
      - {series: 'causeway_bgp_peer_routes{instance="n1",peer="192.0.2.1",direction="received"}', values: '100x300 40x60'}
      - {series: 'causeway_bfd_session_up{instance="n1",peer="192.0.2.1"}', values: '0x360'}
      - {series: 'causeway_bfd_path_losses_total{instance="n1",peer="192.0.2.1"}', values: '0x300 5x60'}
      - {series: 'causeway_speaker_restarts_total{instance="n1"}', values: '0x300 1x60'}
      - {series: 'causeway_routes{instance="n1",owner="bgp"}', values: '100x300 40x60'}
      - {series: 'causeway_route_nexthops_unresolved{instance="n1"}', values: '1x360'}
      - {series: 'causeway_route_conflicts{instance="n1"}', values: '1x360'}
      - {series: 'causeway_routes_left_out{instance="n1"}', values: '1x360'}
      - {series: 'causeway_route_errors{instance="n1"}', values: '1x360'}
      - {series: 'causeway_service_routes{instance="n1"}', values: '3x300 0x60'}
      - {series: 'causeway_tunnel_up{instance="n1",device="tunl0"}', values: '0x360'}
      - {series: 'causeway_tunnel_peers_missing{instance="n1",device="tunl0"}', values: '1x360'}
      - {series: 'causeway_tunnel_errors{instance="n1",device="tunl0"}', values: '1x360'}
      - {series: 'causeway_encapsulated_dropped_total{instance="n1"}', values: '0x305 9x60'}
      - {series: 'causeway_wireguard_up{instance="n1",family="IPv4"}', values: '0x360'}
      - {series: 'causeway_wireguard_nodes{instance="n1",family="IPv4",state="encrypted"}', values: '2x360'}
      - {series: 'causeway_wireguard_nodes{instance="n1",family="IPv4",state="no_key"}', values: '1x360'}
      - {series: 'causeway_egress_address_reachable{instance="n1",address="203.0.113.1",gateway="a/red"}', values: '0x360'}
      - {series: 'causeway_egress_address_active{instance="n1",address="203.0.113.1",gateway="a/red"}', values: '1x360'}
      - {series: 'causeway_egress_address_active{instance="n2",address="203.0.113.1",gateway="a/red"}', values: '1x360'}
      - {series: 'causeway_egress_holder_changes_total{instance="n1",address="203.0.113.1",gateway="a/red"}', values: '0+1x360'}
      - {series: 'causeway_egress_blocked_pods{instance="n1"}', values: '1x360'}
      - {series: 'causeway_balancer_active{instance="n1"}', values: '0x360'}
      - {series: 'causeway_balancer_unreachable_nodes{instance="n1"}', values: '1x360'}
      - {series: 'causeway_dns_learning{instance="n1"}', values: '0x360'}
      - {series: 'causeway_dns_answers_late_total{instance="n1"}', values: '0x305 9x60'}
      - {series: 'causeway_dns_overruns_total{instance="n1"}', values: '0x305 9x60'}
      - {series: 'causeway_dns_evicted_total{instance="n1"}', values: '0x305 9x60'}
      - {series: 'causeway_policy_synced{instance="n1"}', values: '0x360'}
      - {series: 'causeway_policy_waiting{instance="n1"}', values: '1x360'}
      - {series: 'causeway_policy_failing{instance="n1"}', values: '1x360'}
      - {series: 'causeway_policy_change_seconds_sum{instance="n1"}', values: '0+4x360'}
      - {series: 'causeway_policy_change_seconds_count{instance="n1"}', values: '0+3x360'}
      - {series: 'causeway_policy_counters_up{instance="n1"}', values: '0x360'}
      - {series: 'causeway_policy_connection_round_failures_total{instance="n1"}', values: '0x300 1x60'}
      - {series: 'causeway_announce_listening{instance="n1"}', values: '0x360'}
      - {series: 'causeway_announce_refused_total{instance="n1",reason="forged"}', values: '0x305 1x60'}
      - {series: 'causeway_controller_leader{instance="c1"}', values: '0x360'}
      - {series: 'causeway_controller_leader{instance="c2"}', values: '0x360'}
      - {series: 'causeway_controller_ready{instance="c1"}', values: '0x360'}
      - {series: 'causeway_controller_departed_nodes{instance="c1"}', values: '2x360'}
      - {series: 'causeway_pool_addresses{instance="c1",pool="p",state="in_use"}', values: '900x360'}
      - {series: 'causeway_pool_capacity_addresses{instance="c1",pool="p"}', values: '1000x360'}
      - {series: 'causeway_pool_exhausted{instance="c1",pool="p"}', values: '1x360'}
      - {series: 'causeway_loadbalancer_services_lacking{instance="c1"}', values: '1x360'}
      - {series: 'causeway_policy_objects_with_problems{instance="c1",kind="Tier",effect="disabled"}', values: '1x360'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 310m
        exp_samples:
          - {labels: '{alertname="CausewayNotReady"}', value: 1}
          - {labels: '{alertname="CausewayNetworkUnavailable"}', value: 1}
          - {labels: '{alertname="CausewayDatastoreDown"}', value: 1}
          - {labels: '{alertname="CausewayObjectNotInForce"}', value: 1}
          - {labels: '{alertname="CausewayKernelTableFull"}', value: 1}
          - {labels: '{alertname="CausewayConntrackNearlyFull"}', value: 1}
          - {labels: '{alertname="CausewayDrainedForLong"}', value: 1}
          - {labels: '{alertname="CausewayNodeAddressChanged"}', value: 1}
          - {labels: '{alertname="CausewayBGPPeerDown"}', value: 1}
          - {labels: '{alertname="CausewayBGPNoSession"}', value: 1}
          - {labels: '{alertname="CausewayBGPPeerHeldBack"}', value: 1}
          - {labels: '{alertname="CausewayBGPRoutesLost"}', value: 1}
          - {labels: '{alertname="CausewayBFDDown"}', value: 1}
          - {labels: '{alertname="CausewayBFDUnsteady"}', value: 1}
          - {labels: '{alertname="CausewaySpeakerDied"}', value: 1}
          - {labels: '{alertname="CausewayLearnedRoutesLost"}', value: 1}
          - {labels: '{alertname="CausewayNextHopUnresolved"}', value: 1}
          - {labels: '{alertname="CausewayRouteConflict"}', value: 1}
          - {labels: '{alertname="CausewayRoutesLeftOut"}', value: 1}
          - {labels: '{alertname="CausewayRouteErrors"}', value: 1}
          - {labels: '{alertname="CausewayServicesWithdrawn"}', value: 1}
          - {labels: '{alertname="CausewayTunnelDown"}', value: 1}
          - {labels: '{alertname="CausewayTunnelPeersMissing"}', value: 1}
          - {labels: '{alertname="CausewayTunnelErrors"}', value: 1}
          - {labels: '{alertname="CausewayWireGuardDown"}', value: 1}
          - {labels: '{alertname="CausewayWireGuardPeersMissing"}', value: 1}
          - {labels: '{alertname="CausewayEgressUnreachable"}', value: 1}
          - {labels: '{alertname="CausewayEgressSeveralActive"}', value: 1}
          - {labels: '{alertname="CausewayEgressUnsteady"}', value: 1}
          - {labels: '{alertname="CausewayEgressPodsBlocked"}', value: 1}
          - {labels: '{alertname="CausewayBalancerInactive"}', value: 1}
          - {labels: '{alertname="CausewayBalancerNodesUnreachable"}', value: 1}
          - {labels: '{alertname="CausewayDNSNotLearning"}', value: 1}
          - {labels: '{alertname="CausewayDNSAnswersLate"}', value: 1}
          - {labels: '{alertname="CausewayDNSOverruns"}', value: 1}
          - {labels: '{alertname="CausewayDNSEvicted"}', value: 1}
          - {labels: '{alertname="CausewayEncapsulatedDropped"}', value: 1}
          - {labels: '{alertname="CausewayPolicyNotSynced"}', value: 1}
          - {labels: '{alertname="CausewayPolicyWaiting"}', value: 1}
          - {labels: '{alertname="CausewayPolicyFailing"}', value: 1}
          - {labels: '{alertname="CausewayPolicySlow"}', value: 1}
          - {labels: '{alertname="CausewayPolicyCountersDown"}', value: 1}
          - {labels: '{alertname="CausewayConnectionsNotChecked"}', value: 1}
          - {labels: '{alertname="CausewayAnnouncementsFail"}', value: 1}
          - {labels: '{alertname="CausewayAnnouncementsRefused"}', value: 1}
          - {labels: '{alertname="CausewayNoLeader"}', value: 1}
          - {labels: '{alertname="CausewayControllerNotReady"}', value: 1}
          - {labels: '{alertname="CausewayBlocksOfDeletedNodes"}', value: 1}
          - {labels: '{alertname="CausewayPoolNearlyFull"}', value: 1}
          - {labels: '{alertname="CausewayPoolExhausted"}', value: 1}
          - {labels: '{alertname="CausewayServiceWithoutAddress"}', value: 1}
          - {labels: '{alertname="CausewayPolicyNotInForce"}', value: 1}

  - name: all controllers are gone
    interval: 1m
    input_series:
      - {series: 'causeway_controller_leader{instance="c1"}', values: '1x60 _x300'}
      - {series: 'causeway_controller_leader{instance="c2"}', values: '0x60 _x300'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 59m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2h
        exp_samples:
          - {labels: '{alertname="CausewayNoLeader"}', value: 1}

  - name: one alert for each packet loss
    interval: 1m
    input_series:
      # Two nodes report a spine, with interruptions.
      - {series: 'causeway_link_fault_loss_ratio{instance="n1",fault="the fabric",cause="the fabric",exact="true"}', values: '0.02x3 stale _x2 0.02x3 stale'}
      - {series: 'causeway_link_fault_loss_ratio{instance="n2",fault="the fabric",cause="the fabric",exact="true"}', values: '0.03x3 stale'}
      # The exact report of n1 supersedes that of n2, which lasts longer.
      - {series: 'causeway_link_fault_loss_ratio{instance="n1",fault="uplink n1/eth1",cause="uplink n1/eth1",exact="true"}', values: '0.05x10 stale'}
      - {series: 'causeway_link_fault_loss_ratio{instance="n2",fault="router 10.0.1.1 or uplink n1/eth1",cause="router 10.0.1.1",exact="false"}', values: '0.05x13 stale'}
      - {series: 'causeway_link_fault_loss_ratio{instance="n2",fault="router 10.0.1.1 or uplink n1/eth1",cause="uplink n1/eth1",exact="false"}', values: '0.05x13 stale'}
      # No node can separate these causes.
      - {series: 'causeway_link_fault_loss_ratio{instance="n8",fault="node n8 or path 10.0.3.1",cause="node n8",exact="false"}', values: '0.01x10 stale'}
      - {series: 'causeway_link_fault_loss_ratio{instance="n8",fault="node n8 or path 10.0.3.1",cause="path 10.0.3.1",exact="false"}', values: '0.01x10 stale'}
      - {series: 'causeway_link_fault_loss_ratio{instance="n9",fault="node n8 or path 10.0.3.1",cause="node n8",exact="false"}', values: '0.01x10 stale'}
      - {series: 'causeway_link_fault_loss_ratio{instance="n9",fault="node n8 or path 10.0.3.1",cause="path 10.0.3.1",exact="false"}', values: '0.01x10 stale'}
      - {series: 'causeway_link_dead_paths{instance="n1"}', values: '0x20'}
      - {series: 'causeway_link_probes_up{instance="n1"}', values: '1x20'}
    promql_expr_test:
      - expr: count by (alertname, fault) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="CausewayPacketLoss",fault="the fabric"}', value: 1}
          - {labels: '{alertname="CausewayPacketLoss",fault="uplink n1/eth1"}', value: 1}
          - {labels: '{alertname="CausewayPacketLoss",fault="node n8 or path 10.0.3.1"}', value: 1}
      - expr: ALERTS
        eval_time: 17m
        exp_samples: []

  - name: dead paths and blocked probes
    interval: 1m
    input_series:
      - {series: 'causeway_link_dead_paths{instance="n1"}', values: '1x40'}
      - {series: 'causeway_link_dead_paths{instance="n2"}', values: '1x40'}
      - {series: 'causeway_link_probe_peers{instance="n3",state="replying"}', values: '0x40'}
      - {series: 'causeway_link_probe_peers{instance="n3",state="silent"}', values: '6x40'}
      - {series: 'causeway_link_probes_up{instance="n4"}', values: '0x40'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 35m
        exp_samples:
          - {labels: '{alertname="CausewayDeadPaths"}', value: 1}
          - {labels: '{alertname="CausewayLinkProbesDown"}', value: 1}

  - name: one alert for each code of a fault
    interval: 1m
    input_series:
      - {series: 'causeway_faults{instance="n1",code="limit-not-enforced",severity="critical"}', values: '1x20'}
      - {series: 'causeway_faults{instance="n2",code="limit-not-enforced",severity="critical"}', values: '3x20'}
      - {series: 'causeway_faults{instance="n1",code="restart-needed",severity="warning"}', values: '1x20'}
      - {series: 'causeway_faults{instance="n1",code="field-ignored",severity="info"}', values: '1x20'}
      - {series: 'causeway_faults{instance="n1",code="bgp-no-session",severity="critical"}', values: '1x20'}
    promql_expr_test:
      - expr: count by (alertname, code) (ALERTS{alertstate="firing"})
        eval_time: 16m
        exp_samples:
          - {labels: '{alertname="CausewayCriticalFault",code="limit-not-enforced"}', value: 1}
          - {labels: '{alertname="CausewayFault",code="restart-needed"}', value: 1}
