# Every node has one uplink to an FRR ToR and one to a BIRD ToR. Links are 10.TOR.NODE.0/31 and fd00:TOR:NODE::/64.
# The ToRs have static routes to the nodes' loopbacks.
name: campaign
topology:
  defaults: {kind: linux, network-mode: none}
  nodes:
    tor1:
      image: frr-lab:dev
      binds: ["daemons:/etc/frr/daemons:ro", "vtysh.conf:/etc/frr/vtysh.conf:ro", "tor1.conf:/etc/frr/frr.conf:ro"]
    tor2:
      image: bird-lab:dev
      cmd: /usr/sbin/bird -f -R -c /etc/bird/bird.conf -s /run/bird/bird.ctl
      binds: ["tor2.conf:/etc/bird/bird.conf:ro"]
      # BIRD binds its BFD socket once. That fails while a new address is tentative, or has no local route yet.
      sysctls: {net.ipv4.ip_nonlocal_bind: "1", net.ipv6.ip_nonlocal_bind: "1"}
      exec:
{{- range .Hosts}}
        - ip address add 10.2.{{.}}.0/31 dev eth{{.}}
        - ip address add fd00:2:{{.}}::1/64 dev eth{{.}}
{{- end}}
{{- range .Nodes}}
    n{{.}}:
      image: causeway-lab:dev
      binds: ["shared:/etc/causeway/shared"]
      env:
        CAUSEWAY_NODE_NAME: n{{.}}
        # By default a heap above 16 MiB may grow fivefold between collections, which looks like a leak.
        GOGC: "100"
        CAUSEWAY_RESYNC: {{$.Resync}}
{{- if $.EBPF}}
        CAUSEWAY_FLOW_OFFLOAD: ebpf
{{- end}}
{{- if $.Balancer}}
        CAUSEWAY_SERVICE_PROXY_HEALTH: none
{{- end}}
        CAUSEWAY_DATASTORE: file:///etc/causeway/shared/manifests?shared=true
      exec:
        - mount -t tmpfs -o size={{if $.NamedRanges}}16m{{else}}1m{{end}},mode=700 state /var/lib/causeway
        - ip address add 10.0.0.1{{.}}/32 dev lo
        - ip address add fd00::1{{.}}/128 dev lo
        - ip address add 10.1.{{.}}.1/31 dev eth1
        - ip address add fd00:1:{{.}}::2/64 dev eth1
        - ip address add 10.2.{{.}}.1/31 dev eth2
        - ip address add fd00:2:{{.}}::2/64 dev eth2
{{- end}}
{{- if .Outside}}
    outside:
      image: host
      exec:
        - ip address add 10.0.0.19/32 dev lo
        - ip address add fd00::19/128 dev lo
        - ip address add 10.1.9.1/31 dev eth1
        - ip address add fd00:1:9::2/64 dev eth1
        - ip address add 10.2.9.1/31 dev eth2
        - ip address add fd00:2:9::2/64 dev eth2
        - ip route add default nexthop via 10.1.9.0 nexthop via 10.2.9.0
        - ip -6 route add default nexthop via fd00:1:9::1 nexthop via fd00:2:9::1
        - ip route add 10.1.0.0/16 via 10.1.9.0
        - ip route add 10.2.0.0/16 via 10.2.9.0
        - ip route add fd00:1::/32 via fd00:1:9::1
        - ip route add fd00:2::/32 via fd00:2:9::1
{{- range .NamedRanges}}
        - ip route add local {{.}} dev lo
{{- end}}
{{- end}}
  links:
{{- if .Outside}}
    - {endpoints: ["tor1:eth9", "outside:eth1"], mtu: 1500}
    - {endpoints: ["tor2:eth9", "outside:eth2"], mtu: 1500}
{{- end}}
{{- range .Nodes}}
    - {endpoints: ["tor1:eth{{.}}", "n{{.}}:eth1"], mtu: 1500}
    - {endpoints: ["tor2:eth{{.}}", "n{{.}}:eth2"], mtu: 1500}
{{- end}}
