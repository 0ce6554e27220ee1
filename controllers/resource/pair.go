package resource

import "strings"

// PairOf returns the name that the pod of an exchange or a writer shares with its partner: its own without the ordinal.
// A release can have several pairs.
func PairOf(pod string) string { return strings.TrimRight(pod, "0123456789") }
