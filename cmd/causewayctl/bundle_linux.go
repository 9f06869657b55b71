package main

import "github.com/causeway-net/causeway/felix/nftables/nft"

// nftTables lists the host's nftables tables over netlink.
var nftTables = nft.Tables
