apiVersion: v2
name: countinghouse
description: The records office of an exchange. An operator that turns InstrumentShards into Raft-replicated storage, and an exchange in front of them.
type: application
version: 0.9.0
appVersion: "0.9.0"
kubeVersion: ">=1.30.0-0"
home: https://github.com/countinghouse/countinghouse
sources:
  - https://github.com/countinghouse/countinghouse
keywords: [exchange, raft, storage, operator]
