package v1

// ConditionProgressing has a new name.
//
// Deprecated: Use [ConditionReconciling].
const ConditionProgressing = ConditionReconciling
