package exchangepb

// InOrderKey is a metadata key of Session or Batches, with any value. The exchange then ends the session with Unavailable after
// the first rejection as unavailable or uncertain, and executes no later request. So no request overtakes one that the
// client must send again.
//
// If a standby loses answers of the active exchange, it ends the session with Unavailable and the reason uncertain. As after a
// broken connection, the unanswered requests may then have been executed, in order.
const InOrderKey = "countinghouse-in-order"
