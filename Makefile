# Causeway: see README.md. Targets install what they need on Debian or Ubuntu (as root).
SHELL := /bin/bash
GO ?= go
BIN := bin
export PATH := $(CURDIR)/$(BIN):/usr/sbin:/sbin:$(PATH)
# One way to build for programs, linters and tests, so that each package is compiled once. The race detector needs cgo.
# Without gRPC's tracing the linker drops unused methods, which is 22 MB of the agent.
# Compiling is faster without DWARF, which the linker drops anyway, and with fewer garbage collections.
export CGO_ENABLED := 0
export GOFLAGS := $(shell $(GO) env GOFLAGS) -trimpath -tags=grpcnotrace -gcflags=all=-dwarf=false '-toolexec=env GOGC=400'

VERSION ?= $(shell deploy/release/version build)
LDFLAGS := -s -w -X main.version=$(VERSION)
KUBERNETES_PACKAGES := gcc libc6-dev busybox-static runc iproute2 iptables nftables ipset conntrack iputils-ping iputils-arping tcpdump procps frr \
  curl netcat-openbsd socat bind9-dnsutils iperf
PACKAGES := gcc libc6-dev file help2man iproute2 iptables nftables ipset conntrack ipvsadm iputils-ping tcpdump procps bird2 frr gobgpd graphviz iperf3 prometheus \
  wireguard-go wireguard-tools dnsmasq-base curl
VM_PACKAGES := qemu-system-x86 kmod

.PHONY: test-vm test-containerlab image-lab campaign test-upgrade test-takeover test-tunnels test-egress test-encryption test-flows test-dns
.PHONY: test-links test-leaving test-balancer test-steering test-verdicts test-calico test-ipvs test-api-address test-machines test-kubevirt test-metallb
.PHONY: kubernetes kubernetes-api kubernetes-nodes cluster-up cluster-down test-api test-api-large test-smoke test-cluster test-manual bench-cluster bench-calico conformance tier tiers
.PHONY: test-slow test-timing test-random test-fuzz test-vm-self
.PHONY: all build plugins deps prepare-test test race bench demo lint clean generate manifests image deb

all: build

## build: build the static binaries into bin/
build:
	$(GO) build -ldflags '$(LDFLAGS)' -o $(BIN)/ ./cmd/...

## plugins: build the tools of go.mod (cnitool and the reference CNI plugins that the tests use) into bin/
plugins:
	$(GO) build -o $(BIN)/ tool

## deps: install the Debian packages that the tests need (routers, iptables); needs root
deps:
	@deploy/scripts/deps $(PACKAGES)

## demo: build a two-rack fabric, ping between pods and cut an uplink (under three minutes after the build)
demo: deps build plugins
	$(BIN)/causeway-lab demo

# The packages are installed while the programs compile.
prepare-test:
	@deploy/scripts/deps $(PACKAGES) & $(MAKE) --no-print-directory build plugins; built=$$?; wait $$! && exit $$built

## test: run the quick tests, which are deterministic and need no Kubernetes (CONTRIBUTING.md)
test: prepare-test
	deploy/scripts/test quick $(ARGS)

## test-slow: run the deterministic tests that take longer, and the seeds of test/seeds.txt
test-slow: prepare-test
	@deploy/scripts/deps chromium clang-14 llvm-14
	deploy/scripts/test slow $(ARGS)
	deploy/scripts/test seeds

## test-timing: run the tests of loss, BFD and load, one lab at a time; needs an idle machine
test-timing: prepare-test kubernetes-api
	deploy/scripts/test timing $(ARGS)

## test-random: run the random tests with a new seed
test-random: prepare-test kubernetes-api
	deploy/scripts/test random $(ARGS)

## test-fuzz: fuzz the parsers beyond their corpus
test-fuzz: prepare-test
	deploy/scripts/test fuzz

## race: run the unit tests with the race detector; ARGS=./ipam for some packages
race: prepare-test
	@deploy/scripts/deps chromium
	deploy/scripts/test race $(ARGS)

## lint: run gofmt and go vet on all files, and golangci-lint on the files that are newer than the first release
lint:
	@test -z "$$(gofmt -l $$(git ls-files '*.go'))" || { echo "gofmt:"; gofmt -l $$(git ls-files '*.go'); exit 1; }
	$(GO) vet ./...
	GOGC=200 deploy/scripts/golangci-lint run

## bench: run the benchmarks of docs/reference/benchmarks.md; BENCH=short for a quick run, BENCH=vm for IPIP under a stock kernel,
## ARGS='--only PART,...' for selected parts
bench: deps build plugins
	@[ -n "$(BENCH)" ] || $(MAKE) kubernetes-api
	@[ "$(BENCH)" != vm ] || deploy/scripts/deps $(VM_PACKAGES)
	deploy/scripts/bench $(ARGS)

## kubernetes: build the test cluster's programs and images into ~/.cache/causeway (test/cluster/README.md)
## kubernetes-api: only Kubernetes and etcd; kubernetes-nodes: also containerd and the images of every node
kubernetes kubernetes-nodes:
	@deploy/scripts/deps $(KUBERNETES_PACKAGES)
	$(GO) run ./test/cluster/cmd/kubernetes $(word 2,$(subst -, ,$@))
kubernetes-api:
	$(GO) run ./test/cluster/cmd/kubernetes api

## cluster-up: start a local Kubernetes cluster (four nodes, two racks, no CNI plugin) and print how to use it
cluster-up: kubernetes-nodes
	$(GO) run ./test/cluster/cmd/cluster up

## cluster-down: stop that cluster and remove its state
cluster-down:
	$(GO) run ./test/cluster/cmd/cluster down

## test-api: run the tests that need an API server, but no cluster
test-api: deps build plugins kubernetes-api
	deploy/scripts/test api $(ARGS)

## test-api-large: run the tests of load and size against an API server
test-api-large: deps kubernetes-api
	$(GO) test -count=1 -vet=off -timeout 20m $(addprefix ./test/cluster/,admission controller ipam) -run '^TestLong' -skip MetalLB $(ARGS)

## test-smoke: install the Helm chart on the test cluster, and test pods, Services, a policy and the removal
test-smoke: deps build plugins kubernetes-nodes image
	deploy/scripts/test-cluster smoke

## test-cluster: run the end-to-end suite on three test clusters
test-cluster: deps build plugins kubernetes image
	deploy/scripts/test-cluster suite

## test-manual: run the commands of the tutorial and the guides on the test cluster
test-manual: deps build plugins kubernetes image
	$(GO) test -count=1 -vet=off -timeout 40m -v ./test/cluster/manual $(ARGS)

## test-gitops: run the GitOps guide and random commits with the real Flux and Argo CD (test/cluster/README.md); ARGS='-run Flux' for one
test-gitops: deps build plugins kubernetes image
	$(GO) test -count=1 -vet=off -timeout 90m -v ./test/cluster/gitops $(ARGS)

## test-api-address: prove the API server's address with kubeadm, three API servers and a power cut
test-api-address: deps build plugins kubernetes image
	$(GO) test -count=1 -vet=off -timeout 40m -v ./test/cluster/apiaddress $(ARGS)

## tiers: list the long tiers of test/tiers.txt as current or outdated
tiers:
	@deploy/scripts/tier list

## tier: run long tiers, and record their passes in test/tiers.txt; NAME=all or NAME=core runs the outdated tiers of that set
tier:
	@deploy/scripts/tier run $(NAME)

## campaign: inject random, overlapping faults under traffic, with both datastores and both backends (test/campaign/README.md); ARGS=-help for the options
campaign: deps build kubernetes-api
	$(GO) run -exec 'deploy/scripts/repeat-if-paused /dev/stderr' ./test/campaign/cmd/campaign $(ARGS)

## test-upgrade: upgrade from each release to this tree and back, under traffic; needs the full git history;
## ARGS='-run UpgradeAndBack -releases last' for the last release, ARGS='-releases earlier' for the rest
test-upgrade: deps build kubernetes-api
	$(GO) test -count=1 -vet=off -timeout 40m -parallel 4 -v ./test/upgrade $(ARGS)

## test-encryption: switch WireGuard on and off under traffic, and prove its required mode under faults
test-encryption: deps build plugins
	$(GO) test -count=1 -vet=off -timeout 15m -v ./test/topology/encryption -run '^TestLong' $(ARGS)
	$(GO) test -count=1 -vet=off -timeout 15m ./test/topology/pools -run '^TestLong'

## test-flows: compare flow records with a capture of 100,000 connections; floods and lost events
test-flows: deps build plugins kubernetes-api
	$(GO) test -count=1 -vet=off -timeout 15m ./test/topology/flows -run '^TestLong' -skip Kernel $(ARGS)

## test-dns: prove policy by DNS name with 10,000 first packets, expiry, limits, restarts and faults
test-dns: deps build plugins kubernetes-api
	$(GO) test -count=1 -vet=off -timeout 15m ./test/topology/dnspolicy -run '^TestLong' -skip Kernel $(ARGS)

## test-verdicts: send the packets of all recorded policy sets through both backends, and compare with Calico's verdicts
test-verdicts: deps
	$(GO) test -count=1 -vet=off -timeout 20m -v ./test/calicodiff/policies -run Backends -kernel-sets 0 $(ARGS)

## test-calico: compare new random policies and routes with the Calico in CAUSEWAY_CALICO_PREBUILT (test/calicodiff)
test-calico:
	@[ -d "$$CAUSEWAY_CALICO_PREBUILT" ] || { echo "test-calico: set CAUSEWAY_CALICO_PREBUILT to a checkout of Calico with its programs in bin/ (test/calicodiff/routes/README.md)" >&2; exit 1; }
	@$(MAKE) --no-print-directory deps build plugins kubernetes-api
	$(GO) test -count=1 -vet=off -timeout 30m -v ./test/calicodiff/policies/live -sets 50 -seed $$RANDOM
	$(GO) test -count=1 -vet=off -timeout 30m -v ./test/calicodiff/routes -run Record -record 24 -seed $$RANDOM -results $(CURDIR)/$(BIN)/calico-routes.json.gz
	$(GO) test -count=1 -vet=off -timeout 30m -v ./test/calicodiff/routes -run 'Routes|Reported' -results $(CURDIR)/$(BIN)/calico-routes.json.gz

## test-ipvs: test policy behind kube-proxy's IPVS mode in a VM (test/cluster/README.md)
test-ipvs: deps build kubernetes-nodes
	@deploy/scripts/deps $(VM_PACKAGES)
	$(GO) build -o $(BIN)/ ./test/vm/cmd/vm
	$(BIN)/vm -- true # downloads the kernel, because the test has no network
	$(GO) test -count=1 -vet=off -timeout 60m -v ./test/cluster/ipvs $(ARGS)

## test-egress: prove egress addresses with 1,000 new pods, and failures under TCP connections; ARGS='-run Kubernetes -pods 100' for a part
test-egress: deps build kubernetes-api
	$(GO) test -count=1 -vet=off -timeout 30m -v ./test/topology/egress -run '^TestLong' $(ARGS)

## test-balancer: prove balanced Services with 10,000 connections through 20 changes, beside host firewalls and an agent of 0.5.0;
## needs the full git history; ARGS='-run Long/rehash' for a part
test-balancer: deps build kubernetes-api .cache/0.5.0/causeway
	$(GO) test -count=1 -vet=off -timeout 30m -v ./test/topology/balancer -run '^TestLong' -old-agent $(CURDIR)/.cache/0.5.0/causeway $(ARGS)

## test-machines: migrate virtual machines on eight fabrics, through faults, and with QEMU (test/topology/machines/README.md)
test-machines: deps build kubernetes-api
	@deploy/scripts/deps $(VM_PACKAGES) busybox-static
	$(GO) run ./test/vm/cmd/vm -- true # downloads the kernel, because the test has no network
	$(GO) test -count=1 -vet=off -timeout 40m -v ./test/topology/machines -run '^TestLong' $(ARGS)

## test-kubevirt: run 500 random operations and the guide with the virt-controller in CAUSEWAY_KUBEVIRT_PREBUILT
## (test/topology/virtcontroller/README.md); needs the full git history
test-kubevirt:
	@[ -x "$$CAUSEWAY_KUBEVIRT_PREBUILT/virt-controller" ] || { echo "test-kubevirt: set CAUSEWAY_KUBEVIRT_PREBUILT to a directory with virt-controller and kubevirt.yaml (test/topology/virtcontroller/README.md)" >&2; exit 1; }
	@$(MAKE) --no-print-directory deps build kubernetes-api .cache/0.5.0/causeway .cache/0.6.0/causeway
	$(GO) test -count=1 -vet=off -timeout 40m -v ./test/topology/virtcontroller $(ARGS)

## test-links: prove link probes with 100 random lossy links and routers, with leaving, and in unusual surroundings;
## needs the full git history; ARGS='-run Random -faults 20 -seed 7' for a part
test-links: deps build plugins .cache/0.5.0/causeway .cache/0.6.0/causeway
	$(GO) test -count=1 -vet=off -timeout 60m -parallel 9 -v ./test/topology/lossy -run '^TestLong' -skip Kernel \
		-old-agent $(CURDIR)/.cache/0.5.0/causeway -previous-agent $(CURDIR)/.cache/0.6.0/causeway $(ARGS)

## test-leaving: leave a lossy uplink under traffic with NAT and tunnels, with FRR and BIRD
test-leaving: deps build plugins
	$(GO) test -count=1 -vet=off -timeout 20m -parallel 4 -v ./test/topology/leaving -run '^TestLong' $(ARGS)

## test-steering: run all scenarios of weights, of selected nodes and of default gateways as peers
test-steering: deps build plugins kubernetes-api
	$(GO) test -count=1 -vet=off -timeout 20m ./test/topology/steering ./test/topology/gateways -run '^TestLong' $(ARGS)

.cache/0.5.0/causeway: RELEASE := 19303019
.cache/0.6.0/causeway: RELEASE := 13187ef6
.cache/0.5.0/causeway .cache/0.6.0/causeway:
	set -eo pipefail; source=$$(mktemp -d); trap 'rm -r "$$source"' EXIT; git archive $(RELEASE) | tar -x -C "$$source"; \
	  $(GO) -C "$$source" build -buildvcs=false -ldflags '-s -w' -o $(CURDIR)/$@ ./cmd/causeway

## test-takeover: take over the Calico in CAUSEWAY_CALICO_PREBUILT, revert and finish, under traffic (test/cluster/README.md)
test-takeover:
	@[ -d "$$CAUSEWAY_CALICO_PREBUILT" ] || { echo "test-takeover: set CAUSEWAY_CALICO_PREBUILT to a checkout of Calico with its programs in bin/ (test/cluster/README.md)" >&2; exit 1; }
	@$(MAKE) --no-print-directory deps build plugins kubernetes-nodes image
	$(GO) test -count=1 -vet=off -timeout 60m -v ./test/cluster/takeover $(ARGS)

## test-metallb: move from the MetalLB in CAUSEWAY_METALLB_PREBUILT, and run beside it (test/cluster/README.md)
test-metallb:
	@[ -x "$$CAUSEWAY_METALLB_PREBUILT/controller" ] || { echo "test-metallb: set CAUSEWAY_METALLB_PREBUILT to a directory with MetalLB's controller and crds/ (test/cluster/README.md)" >&2; exit 1; }
	@$(MAKE) --no-print-directory deps kubernetes-api
	$(GO) test -count=1 -vet=off -timeout 20m -v ./test/cluster/controller -run '^TestLongMetalLB' $(ARGS)

## test-tunnels: take over Calico's VXLAN, and its IPIP and WireGuard in a VM (test/cluster/README.md); ARGS='-run IPIP' for one
test-tunnels: deps build kubernetes-api
	@deploy/scripts/deps $(VM_PACKAGES)
	$(GO) build -o $(BIN)/ ./test/vm/cmd/vm
	$(BIN)/vm -- true # downloads the kernel, because the test has no network
	$(GO) test -count=1 -vet=off -timeout 90m -v ./test/cluster/tunnels $(ARGS)

## bench-cluster: measure CNI ADD and API server load on the test cluster, and update docs/reference/benchmarks.md (5 minutes)
bench-cluster: kubernetes-nodes image plugins
	$(GO) run ./test/cluster/bench --command 'make bench-cluster'

## bench-calico: compare Causeway with the Calico in CAUSEWAY_CALICO_PREBUILT, and update docs/reference/comparison.md and README; ARGS=-help for the options
bench-calico:
	@[ -d "$$CAUSEWAY_CALICO_PREBUILT" ] || { echo "bench-calico: set CAUSEWAY_CALICO_PREBUILT to a checkout of Calico with its programs in bin/ (test/cluster/README.md)" >&2; exit 1; }
	@$(MAKE) --no-print-directory plugins kubernetes-nodes image
	$(GO) run ./test/cluster/bench/compare $(ARGS)

## bench-watchers: measure the API server load from the watches of 100 and 1,000 agents, and update docs/reference/benchmarks.md (14 minutes, 22 GB)
bench-watchers: build kubernetes-api
	$(GO) run ./test/bench/watchers --write docs/reference/benchmarks.md $(ARGS)

## conformance: run the upstream networking and policy conformance suites, and update docs/reference/conformance.md (75 minutes);
## ARGS='-short -policy iptables -proxy-mode nftables' for about 25 specs in one combination, ARGS=-help for more
conformance: kubernetes-nodes image
	$(GO) run ./test/cluster/cmd/kubernetes conformance
	$(GO) run ./test/cluster/cmd/conformance $(ARGS)

## test-vm: run the tests that need a full kernel (ipip, legacy iptables) in a VM with Debian's kernel; ARGS='-only TEXT' for a part
test-vm: deps build plugins
	@deploy/scripts/deps $(VM_PACKAGES)
	deploy/scripts/test-vm $(ARGS)

## test-vm-self: test the VM itself
test-vm-self:
	@deploy/scripts/deps $(VM_PACKAGES)
	$(GO) test -count=1 -vet=off -timeout 10m ./test/vm

## test-containerlab: deploy and test two topologies with containerlab; ARGS=all or ARGS='two-racks dual-stack' selects others
test-containerlab: image-lab
	deploy/scripts/test-containerlab $(ARGS)

## generate: regenerate the deep copies, the CRDs and the admission warnings
generate:
	$(GO) generate ./...

## manifests: regenerate deploy/causeway.yaml and the Kustomize base from the Helm chart and the CRDs
manifests:
	deploy/scripts/manifests

## image: build the container image, without Docker or a registry, as bin/causeway-image.tar
image:
	@VERSION=$(VERSION) deploy/scripts/image

## image-lab: build the images of deploy/containerlab's topologies, without Docker or a registry, as bin/causeway-lab-images.tar
image-lab:
	@VERSION=$(VERSION) deploy/scripts/image-lab

## deb: build a Debian package for hosts without Kubernetes into bin/
deb:
	@deploy/scripts/deps help2man
	@VERSION=$(VERSION) deploy/scripts/package $(BIN) deb

.PHONY: image-lock release snapshot test-release lint-workflows

## image-lock: update deploy/image/packages.lock, the Debian packages of a release's images
image-lock:
	@deploy/scripts/deps debian-archive-keyring
	deploy/image/lock

## release: build all files of a release into dist/ (deploy/release/README.md); needs a clean tree and no outdated tier
## snapshot: the same from any tree, with the version v0.0.0-snapshot.TIME.COMMIT
release snapshot:
	@deploy/release/version $@ > /dev/null
	@[ $@ = snapshot ] || deploy/scripts/tier check
	@deploy/scripts/deps file help2man jq
	deploy/release/build $@

## test-release: run the binaries of dist/'s images, with qemu-user for the other architecture, and install its packages
test-release:
	@deploy/scripts/deps busybox-static qemu-user-static rpm
	deploy/release/test

## lint-workflows: check .github/workflows with actionlint
lint-workflows:
	deploy/scripts/tool actionlint

clean:
	rm -rf $(BIN) dist
