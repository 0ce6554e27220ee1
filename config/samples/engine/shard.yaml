# One shard for the accounts and for every instrument that the engine lists.
apiVersion: countinghouse.io/v1
kind: InstrumentShard
metadata:
  name: trades
spec:
  instruments: [__ACCOUNT__]
  patterns: ["*"]
