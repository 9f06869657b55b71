package main

import (
	"errors"
	"fmt"
)

func nftTables() ([]fmt.Stringer, error) { return nil, errors.New("macOS has no nftables") }
