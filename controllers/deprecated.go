package controllers

import (
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/cache"

	"github.com/countinghouse/countinghouse/controllers/decide"
	"github.com/countinghouse/countinghouse/controllers/resource"
)

// StepCreate has moved.
//
// Deprecated: Use [decide.StepCreate].
const StepCreate = decide.StepCreate

// StepGrow has moved.
//
// Deprecated: Use [decide.StepGrow].
const StepGrow = decide.StepGrow

// StepInstruments has moved.
//
// Deprecated: Use [decide.StepInstruments].
const StepInstruments = decide.StepInstruments

// StepJoin has moved.
//
// Deprecated: Use [decide.StepJoin].
const StepJoin = decide.StepJoin

// StepLeave has moved.
//
// Deprecated: Use [decide.StepLeave].
const StepLeave = decide.StepLeave

// StepRestart has moved.
//
// Deprecated: Use [decide.StepRestart].
const StepRestart = decide.StepRestart

// StepTransfer has moved.
//
// Deprecated: Use [decide.StepTransfer].
const StepTransfer = decide.StepTransfer

// Plan has moved.
//
// Deprecated: Use [decide.Plan].
type Plan = decide.Plan

// Situation has moved.
//
// Deprecated: Use [decide.Situation].
type Situation = decide.Situation

// Step has moved.
//
// Deprecated: Use [decide.Step].
type Step = decide.Step

// StepKind has moved.
//
// Deprecated: Use [decide.StepKind].
type StepKind = decide.StepKind

// MakePlan has moved.
//
// Deprecated: Use [decide.MakePlan].
func MakePlan(in decide.Situation) (*decide.Plan, error) { return decide.MakePlan(in) }

// SecretCache restricts a manager's cache to the operator's own secrets.
//
// Deprecated: Select by [resource.CertificateLabels].
func SecretCache() cache.ByObject {
	return cache.ByObject{Label: labels.SelectorFromSet(resource.CertificateLabels())}
}
