// Package ffi lets Lotus link without its Rust library, for tests only. It has no proofs and no
// virtual machine: every such call fails. It declares only what Lotus uses.
package ffi

import (
	"errors"

	"github.com/filecoin-project/go-state-types/abi"
	"github.com/filecoin-project/go-state-types/network"
	"github.com/filecoin-project/go-state-types/proof"
	"github.com/ipfs/go-cid"
)

var errAbsent = errors.New("this test build of Lotus has no filecoin-ffi")

// Each of these stands for all functions with its results.
func fail(...any) error { return errAbsent }

func failWith[T any](...any) (none T, err error) { return none, errAbsent }

func failWithTwo[A, B any](...any) (a A, b B, err error) { return a, b, errAbsent }

// Proofs.

type PartitionProof proof.PoStProof

type PrivateSectorInfo struct {
	proof.SectorInfo
	CacheDirPath, SealedSectorPath string
	PoStProofType                  abi.RegisteredPoStProof
}

type SortedPrivateSectorInfo struct{}

func NewSortedPrivateSectorInfo(...PrivateSectorInfo) (none SortedPrivateSectorInfo) { return }

type FallbackChallenges struct {
	Sectors    []abi.SectorNumber
	Challenges map[abi.SectorNumber][]uint64
}

var (
	AggregateSealProofs                          = failWith[[]byte]
	ClearCache                                   = fail
	ClearSyntheticProofs                         = fail
	FauxRep                                      = failWith[cid.Cid]
	GeneratePoStFallbackSectorChallenges         = failWith[*FallbackChallenges]
	GenerateSDR                                  = fail
	GenerateSinglePartitionWindowPoStWithVanilla = failWith[*PartitionProof]
	GenerateSingleVanillaProof                   = failWith[[]byte]
	GenerateSynthProofs                          = fail
	GenerateWindowPoSt                           = failWithTwo[[]proof.PoStProof, []abi.SectorNumber]
	GenerateWinningPoSt                          = failWith[[]proof.PoStProof]
	GenerateWinningPoStSectorChallenge           = failWith[[]uint64]
	GenerateWinningPoStWithVanilla               = failWith[[]proof.PoStProof]
	GetGPUDevices                                = failWith[[]string]
	MergeWindowPoStPartitionProofs               = failWith[*proof.PoStProof]
	SealCommitPhase1                             = failWith[[]byte]
	SealCommitPhase2                             = failWith[[]byte]
	SealPreCommitPhase1                          = failWith[[]byte]
	SealPreCommitPhase2                          = failWithTwo[cid.Cid, cid.Cid]
	UnsealRange                                  = fail
	VerifyAggregateSeals                         = failWith[bool]
	VerifySeal                                   = failWith[bool]
	VerifyWindowPoSt                             = failWith[bool]
	VerifyWinningPoSt                            = failWith[bool]
)

var SectorUpdate = struct {
	DecodeFrom, RemoveData         func(...any) error
	EncodeInto                     func(...any) (cid.Cid, cid.Cid, error)
	GenerateUpdateProofWithVanilla func(...any) ([]byte, error)
	GenerateUpdateVanillaProofs    func(...any) ([][]byte, error)
	VerifyUpdateProof              func(...any) (bool, error)
}{fail, fail, failWithTwo[cid.Cid, cid.Cid], failWith[[]byte], failWith[[][]byte], failWith[bool]}

// The virtual machine.

type FVMOpts struct {
	Externs                        any
	FVMVersion, Timestamp, ChainID uint64
	Epoch                          abi.ChainEpoch
	BaseFee, BaseCircSupply        abi.TokenAmount
	NetworkVersion                 network.Version
	StateBase, ActorRedirect       cid.Cid
	Tracing, FlushAllBlocks, Debug bool
}

type ApplyRet struct {
	Return, ExecTraceBytes, EventsBytes                             []byte
	ExitCode                                                        uint64
	GasUsed, GasRefund, GasBurned                                   int64
	MinerPenalty, MinerTip, BaseFeeBurn, OverEstimationBurn, Refund abi.TokenAmount
	FailureInfo                                                     string
	EventsRoot                                                      *cid.Cid
}

type FVM struct{}

var CreateFVM = failWith[*FVM]

func (*FVM) ApplyMessage(...any) (*ApplyRet, error)         { return nil, errAbsent }
func (*FVM) ApplyImplicitMessage(...any) (*ApplyRet, error) { return nil, errAbsent }
func (*FVM) Flush() (cid.Cid, error)                        { return cid.Undef, errAbsent }
