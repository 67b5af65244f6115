// Package cgo has the types that Lotus would hand to the Filecoin virtual machine.
package cgo

import (
	"github.com/filecoin-project/go-address"
	"github.com/filecoin-project/go-state-types/abi"
)

type Externs any

type ConsensusFault struct {
	Target address.Address
	Epoch  abi.ChainEpoch
	Type   int
}

const (
	ConsensusFaultNone = iota
	ConsensusFaultDoubleForkMining
	ConsensusFaultParentGrinding
	ConsensusFaultTimeOffsetMining
)
