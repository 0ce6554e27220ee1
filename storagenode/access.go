package storagenode

import (
	"cmp"
	"context"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health/grpc_health_v1"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

var (
	writers        = []identity.Role{identity.Exchange}
	readers        = []identity.Role{identity.Exchange, identity.Reader, identity.Exporter, identity.Operator}
	administrators = []identity.Role{identity.Operator}
	members        = []identity.Role{identity.Node}
)

// Access lists, for every method that a node serves, the roles that may call it when TLS is on. The role node means
// nodes of the same shard; see acrossShards for the exception.
var Access = identity.Access{
	storagepb.Ingest_OpenStream_FullMethodName: writers,
	storagepb.Ingest_Append_FullMethodName:     writers,
	storagepb.Claims_Claim_FullMethodName:      writers,

	storagepb.Journal_State_FullMethodName:         readers,
	storagepb.Journal_Read_FullMethodName:          readers,
	storagepb.Journal_Open_FullMethodName:          writers,
	storagepb.Journal_Trim_FullMethodName:          writers,
	storagepb.Journal_Deliver_FullMethodName:       writers,
	storagepb.Journal_NotePublished_FullMethodName: writers,
	storagepb.Journal_NoteExported_FullMethodName:  {identity.Exporter, identity.Operator},

	storagepb.Identities_Name_FullMethodName:         writers,
	storagepb.Identities_RegisterLake_FullMethodName: {identity.Exporter, identity.Operator},

	storagepb.Presence_Announce_FullMethodName: writers,

	storagepb.Relay_Tunnel_FullMethodName: readers,

	storagepb.Query_Get_FullMethodName:         readers,
	storagepb.Query_Scan_FullMethodName:        readers,
	storagepb.Query_Tail_FullMethodName:        readers,
	storagepb.Query_Instruments_FullMethodName: readers,
	storagepb.Finder_Find_FullMethodName:       readers,

	storagepb.Stubs_Find_FullMethodName:    readers,
	storagepb.Stubs_List_FullMethodName:    readers,
	storagepb.Stubs_Restore_FullMethodName: writers,

	storagepb.Moves_Status_FullMethodName:   readers,
	storagepb.Moves_Holdings_FullMethodName: readers,
	storagepb.Moves_Offer_FullMethodName:    administrators,
	storagepb.Moves_Withdraw_FullMethodName: administrators,
	storagepb.Moves_Accept_FullMethodName:   administrators,
	storagepb.Moves_Fetch_FullMethodName:    members,
	storagepb.Moves_Finish_FullMethodName:   members,

	storagepb.Repair_Salvage_FullMethodName: members,

	// A leader calls Status on the other members to find one that can take over.
	storagepb.Admin_Status_FullMethodName:             slices.Concat(members, readers),
	storagepb.Admin_AddLearner_FullMethodName:         administrators,
	storagepb.Admin_Promote_FullMethodName:            administrators,
	storagepb.Admin_Remove_FullMethodName:             administrators,
	storagepb.Admin_TransferLeadership_FullMethodName: administrators,
	storagepb.Admin_Snapshot_FullMethodName:           administrators,
	storagepb.Admin_SafeToRestart_FullMethodName:      administrators,
	storagepb.Admin_AssignInstruments_FullMethodName:  administrators,
	storagepb.Admin_Trim_FullMethodName:               {identity.Exporter, identity.Operator},
	storagepb.Admin_Verify_FullMethodName:             administrators,

	storagepb.RaftTransport_AppendEntries_FullMethodName:   members,
	storagepb.RaftTransport_RequestVote_FullMethodName:     members,
	storagepb.RaftTransport_RequestPreVote_FullMethodName:  members,
	storagepb.RaftTransport_TimeoutNow_FullMethodName:      members,
	storagepb.RaftTransport_LeaderLost_FullMethodName:      members,
	storagepb.RaftTransport_InstallSnapshot_FullMethodName: members,

	storagepb.Witness_Chains_FullMethodName:  members,
	storagepb.Witness_Entries_FullMethodName: members,

	grpc_health_v1.Health_Check_FullMethodName: identity.Roles,
	grpc_health_v1.Health_List_FullMethodName:  identity.Roles,
	grpc_health_v1.Health_Watch_FullMethodName: identity.Roles,
}

// acrossShards is gate.Unary, but lets the nodes of any shard make the calls of a move's target. Those calls work only on
// streams that an operator has offered to the shard in the caller's certificate.
func acrossShards(gate identity.Gate) grpc.UnaryServerInterceptor {
	return func(ctx context.Context, req any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
		g := gate
		if r, names := req.(interface{ GetShard() string }); names && (info.FullMethod == storagepb.Moves_Fetch_FullMethodName || info.FullMethod == storagepb.Moves_Finish_FullMethodName) {
			g.Shard = cmp.Or(r.GetShard(), g.Shard)
		}
		return g.Unary(ctx, req, info, next)
	}
}
