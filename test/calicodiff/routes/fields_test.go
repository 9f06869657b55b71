package routes

import "strings"

// fields must each decide a route. A field is a part of a set and a key in it, or a key with one value. It has decided
// the routes that Calico advertises differently without it.
var fields = strings.Fields(`
	mesh reflector excluded pods pods.borrowed pools.disableBGPExport services services.local services.endpointHere
	config.serviceClusterIPs config.serviceExternalIPs config.serviceLoadBalancerIPs config.serviceLoadBalancerAggregation
	config.communities config.prefixAdvertisements config.ipv4NormalRoutePriority config.ipv6NormalRoutePriority nodeConfig
	peers.filters peers.keepOriginalNextHop peers.nextHopMode=Keep peers.nextHopMode=Self peers.numAllowedLocalASNumbers
	peers.localASNumber peers.sameCluster
	filters.importV4 filters.importV6 filters.exportV4 filters.exportV6
	filters.matchOperator=In filters.matchOperator=NotIn filters.matchOperator=Equal filters.matchOperator=NotEqual
	filters.min filters.max filters.source filters.interface filters.peerType=eBGP filters.peerType=iBGP filters.communities
	filters.asPathPrefix filters.priority filters.addCommunity filters.prependASPath filters.setPriority
	routes.communities routes.path routes.localPref routes.viaToR`)

// without returns a copy of the set that lacks a field.
func (s *set) without(field string) *set {
	tree := convert[object](s)
	part, key, nested := strings.Cut(field, ".")
	if nested {
		removeKey(tree[part], key)
	} else {
		delete(tree, part)
	}
	return convert[*set](tree)
}

// removeKey deletes "key" or "key=value" at any depth. It keeps the communities of prefixAdvertisements.
func removeKey(tree any, field string) {
	key, value, byValue := strings.Cut(field, "=")
	switch tree := tree.(type) {
	case []any:
		for _, item := range tree {
			removeKey(item, field)
		}
	case object:
		if _, present := tree[key]; present && (!byValue || tree[key] == value) {
			delete(tree, key)
			if key == "matchOperator" {
				delete(tree, "cidr")
				delete(tree, "prefixLength")
			}
			return
		}
		for name, item := range tree {
			if name != "prefixAdvertisements" {
				removeKey(item, field)
			}
		}
	}
}
