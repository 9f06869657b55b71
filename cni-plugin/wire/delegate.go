package wire

// DelegateFile exists in the plugin directory of a node that was returned to Calico. It has the section of Calico's
// plugin from Calico's network configuration. While no agent listens, the plugin passes requests to that plugin.
const DelegateFile = ".causeway-cni-delegate.json"
