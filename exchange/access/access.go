// Package access says who may call which method of an exchange.
package access

import (
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/reflection/grpc_reflection_v1"
	"google.golang.org/grpc/reflection/grpc_reflection_v1alpha"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/recorder/recorderpb"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

var (
	// An exchange forwards what it cannot answer, queries too, after checking the caller's role. So exchanges may make
	// all these calls.
	traders   = []identity.Role{identity.Trader, identity.Exchange}
	operators = []identity.Role{identity.Operator, identity.Exchange}
	auditors  = []identity.Role{identity.Reader, identity.Operator, identity.Exchange}
	anyone    = []identity.Role{identity.Exchange, identity.Reader, identity.Operator, identity.Trader}
)

// Methods says which roles may call which method of an exchange with certificates. It
// names every method that a server serves.
var Methods = identity.Access{
	// The operator closes out accounts that cannot pay: it may send closing orders, and cancel orders.
	pb.OrderEntry_Submit_FullMethodName:  {identity.Trader, identity.Operator, identity.Exchange},
	pb.OrderEntry_Cancel_FullMethodName:  {identity.Trader, identity.Operator, identity.Exchange},
	pb.OrderEntry_Amend_FullMethodName:   traders,
	pb.OrderEntry_Session_FullMethodName: traders,
	pb.BatchEntry_Batches_FullMethodName: traders,
	// Stopping an account includes cancelling its orders.
	pb.OrderEntry_CancelAll_FullMethodName: {identity.Trader, identity.Operator, identity.Exchange},
	// After an interruption the operator checks resting orders, like their owner.
	pb.OrderEntry_LiveOrders_FullMethodName:  {identity.Trader, identity.Operator, identity.Exchange},
	pb.OrderEntry_OrderStatus_FullMethodName: {identity.Trader, identity.Operator, identity.Exchange},

	pb.Countdowns_CancelAfter_FullMethodName: traders,

	pb.MarketData_Instruments_FullMethodName: anyone,
	pb.MarketData_Book_FullMethodName:        anyone,
	pb.MarketData_Books_FullMethodName:       anyone,
	pb.MarketData_Executions_FullMethodName:  anyone,

	// Only the operator moves money.
	pb.Accounts_OpenAccount_FullMethodName: operators,
	pb.Accounts_Deposit_FullMethodName:     operators,
	pb.Accounts_Withdraw_FullMethodName:    operators,
	pb.Accounts_Account_FullMethodName:     anyone,
	pb.Accounts_CloseOuts_FullMethodName:   auditors,

	// A participant may stop itself.
	pb.Participants_SetTrading_FullMethodName:   {identity.Trader, identity.Operator, identity.Exchange},
	pb.Participants_SetLimits_FullMethodName:    operators,
	pb.Participants_Restrictions_FullMethodName: anyone,

	pb.Control_Halt_FullMethodName:   operators,
	pb.Control_Settle_FullMethodName: operators,
	pb.Control_State_FullMethodName:  auditors,
	pb.Control_Role_FullMethodName:   {identity.Reader, identity.Operator},

	pb.Operations_Bust_FullMethodName:              operators,
	pb.Operations_AdjustCash_FullMethodName:        operators,
	pb.Operations_PreviewSettlement_FullMethodName: operators,

	recorderpb.Pair_Heartbeat_FullMethodName:  {identity.Exchange},
	recorderpb.Pair_Heartbeats_FullMethodName: {identity.Exchange},
	recorderpb.Pair_Checkpoint_FullMethodName: {identity.Exchange},
	recorderpb.Pair_Handover_FullMethodName:   operators,

	storagepb.Relay_Tunnel_FullMethodName: {identity.Exchange},

	recorderpb.Takeover_AcceptLoss_FullMethodName: operators,

	recorderpb.Sites_Status_FullMethodName:  auditors,
	recorderpb.Sites_Read_FullMethodName:    auditors,
	recorderpb.Sites_Switch_FullMethodName:  operators,
	recorderpb.Sites_Promote_FullMethodName: {identity.Operator},

	grpc_health_v1.Health_Check_FullMethodName: anyone,
	grpc_health_v1.Health_List_FullMethodName:  anyone,
	grpc_health_v1.Health_Watch_FullMethodName: anyone,

	grpc_reflection_v1.ServerReflection_ServerReflectionInfo_FullMethodName:      anyone,
	grpc_reflection_v1alpha.ServerReflection_ServerReflectionInfo_FullMethodName: anyone,
}
