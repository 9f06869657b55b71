package main

import "github.com/causeway-net/causeway/felix/kernel/nft"

// nftTables lists the host's nftables tables over netlink.
var nftTables = nft.Tables
