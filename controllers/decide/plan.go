package decide

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/move"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// StepKind is a kind of step that the operator takes.
type StepKind string

// The kinds.
const (
	StepCreate      StepKind = "create"   // a first member gets its volume and its pod
	StepGrow        StepKind = "grow"     // a volume becomes larger
	StepInstruments StepKind = "assign"   // the shard gets the list of its instruments
	StepMove        StepKind = "move"     // instruments move to or from another shard
	StepJoin        StepKind = "join"     // a member gets a volume and a pod, and becomes a learner, then a voter
	StepTransfer    StepKind = "transfer" // the leadership moves
	StepLeave       StepKind = "leave"    // a member leaves the shard, its pod ends
	StepRestart     StepKind = "restart"  // a member's pod is replaced
)

// Step is one step that the operator would take.
type Step struct {
	Kind   StepKind `json:"kind"`
	Member string   `json:"member,omitempty"`
	What   string   `json:"what"` // for people
}

// Plan lists the steps that the operator would take. Pod replacements run one at a time,
// concurrently with the sequence of other steps.
type Plan struct {
	Steps    []Step   `json:"steps"`
	Warnings []string `json:"warnings"`
}

// Situation is the state from which a plan starts.
type Situation struct {
	// Live is the current shard, nil if it does not exist.
	Live *v1.InstrumentShard
	// Wanted is the new shard as the API server would store it.
	Wanted *v1.InstrumentShard
	// Others are the shards of the namespace. They may include Live.
	Others []v1.InstrumentShard
	// Records holds the stored records of the instruments that may move, as far as they are known.
	Records map[string]uint64
	// Leader is the status that the leader reports, nil if none answers. The leader
	// stored in the shard's status may be outdated.
	Leader *storagepb.StatusResponse
	Pods   map[string]*corev1.Pod                   // by member
	Claims map[string]*corev1.PersistentVolumeClaim // by member
}

// MakePlan returns the steps that would bring the shard to the spec of Wanted, using the
// operator's own decision functions. The shard may reject a step at first; the operator then
// retries it.
func MakePlan(in Situation) (*Plan, error) {
	p := &planner{in: in, plan: &Plan{Steps: []Step{}, Warnings: []string{}}}
	hash, err := resource.SpecHash(in.Wanted)
	if err != nil {
		return nil, err
	}
	p.warnOfSpec()
	if in.Live == nil || in.Live.Status.NextMember == 0 {
		p.create()
		return p.plan, nil
	}
	p.members = slices.Clone(in.Live.Status.Members)
	p.next = in.Live.Status.NextMember
	p.raft = p.view()
	p.grow()
	p.instruments()
	p.membership()
	p.rollout(hash)
	p.warnOfSteps()
	return p.plan, nil
}

// planner builds a plan. Its fields describe the shard after the steps so far.
type planner struct {
	in      Situation
	plan    *Plan
	members []v1.MemberStatus
	next    int32
	raft    *View
	joined  map[string]bool // by a step of the plan
}

func (p *planner) step(kind StepKind, member, format string, args ...any) {
	p.plan.Steps = append(p.plan.Steps, Step{kind, member, fmt.Sprintf(format, args...)})
}

func (p *planner) warn(format string, args ...any) {
	p.plan.Warnings = append(p.plan.Warnings, fmt.Sprintf(format, args...))
}

// view returns the membership that the leader reports, or else the one in the status.
func (p *planner) view() *View {
	if p.in.Leader != nil {
		v := ViewOf(p.in.Leader)
		v.Members = maps.Clone(v.Members)
		return v
	}
	p.warn("no member answers as the leader: the membership is taken from the shard's status, and nothing is done before one does")
	v := &View{Leader: p.in.Live.Status.Leader, Members: map[string]*storagepb.Member{}, Instruments: p.in.Live.Status.Instruments}
	for _, m := range p.members {
		switch m.Role {
		case v1.RoleLeader, v1.RoleFollower, v1.RoleLearner:
			v.Members[m.ID] = &storagepb.Member{Id: m.ID, Voter: m.Role != v1.RoleLearner}
		}
	}
	return v
}

func (p *planner) create() {
	s := p.in.Wanted
	for n := range s.Spec.Replicas {
		id := resource.MemberName(s.Name, n)
		p.step(StepCreate, id, "member %s gets a volume of %s and a pod", id, s.Spec.Storage.Size.String())
	}
	p.instruments()
}

func (p *planner) grow() {
	for i := range p.members {
		m := &p.members[i]
		claim := p.in.Claims[m.ID]
		if Stays(m) && claim != nil && resource.ClaimGrows(p.in.Wanted, claim) {
			p.step(StepGrow, m.ID, "volume %s grows from %s to %s, if its storage class allows it", m.ID,
				claim.Spec.Resources.Requests.Storage(), p.in.Wanted.Spec.Storage.Size.String())
		}
	}
}

func (p *planner) instruments() {
	var have []string
	if p.raft != nil {
		have = p.raft.Instruments
	}
	layout := NewLayout(p.in.Wanted, p.in.Others)
	share, names := layout.Share(p.raft), layout.Names()
	for _, r := range share.Refused {
		p.warn("instrument %s is refused: shard %s has it already, or is older", names.Of(r.Name), r.Owner)
	}
	if gained := without(share.Patterns, p.in.Wanted.Status.Patterns); len(gained) > 0 {
		p.step(StepInstruments, "", "the shard gets new instruments that match %s", join(gained))
	}
	if lost := without(p.in.Wanted.Status.Patterns, share.Patterns); len(lost) > 0 {
		p.step(StepInstruments, "", "the shard no longer gets new instruments that match %s", join(lost))
	}
	p.relocate(layout, have, share.Arriving)
	gained, lost := without(within(share.Instruments, Streams(p.in.Wanted)), have), layout.Unnamed(have)[""]
	if len(gained) > 0 {
		p.step(StepInstruments, "", "the shard gains %s", Summary(names.All(gained)))
	}
	if len(lost) > 0 {
		p.step(StepInstruments, "", "the shard loses %s", Summary(names.All(lost)))
		p.warn("the shard keeps instruments that hold records: if any of %s has records, none of them is removed", strings.Join(lost, ", "))
	}
}

// relocate lists the moves from and to the shard.
func (p *planner) relocate(layout *Layout, have []string, arriving []v1.ArrivingInstrument) {
	if m := p.in.Wanted.Status.Move; m != nil && !layout.Wants(m) {
		p.step(StepMove, "", "the move to shard %s is called off", m.To)
	}
	sources := make(map[string][]string)
	for _, a := range arriving {
		sources[a.From] = append(sources[a.From], a.Name)
	}
	p.moves(layout, "to", layout.Leaving(have, false))
	p.moves(layout, "here from", sources)
}

func (p *planner) moves(layout *Layout, direction string, byShard map[string][]string) {
	for _, name := range slices.Sorted(maps.Keys(byShard)) {
		other, streams := layout.Shard(name), byShard[name]
		records, cost := uint64(0), ""
		for _, stream := range streams {
			records += p.in.Records[stream]
		}
		if records > 0 {
			seconds := records*record.Size/cmp.Or(MoveRate(p.in.Wanted, other), move.DefaultBytesPerSecond) + 1
			cost = fmt.Sprintf("; copying %d records takes about %s at the rate limit", records, time.Duration(seconds)*time.Second)
		}
		p.step(StepMove, "", "instruments move %s shard %s while they trade (%s)%s", direction, name, Summary(layout.Names().All(streams)), cost)
		if slices.Contains(streams, record.AccountStream) {
			p.warn("the journal moves with the accounts: durable answers pause while it switches")
		}
		if other.Status.Bootstrapped && !CanMove(other) {
			p.warn("shard %s is paused or not available: the move waits for it", name)
		}
	}
}

// without returns the names in a that are not in b.
func without(a, b []string) (out []string) {
	others := sets.New(b...)
	for _, name := range a {
		if !others.Has(name) {
			out = append(out, name)
		}
	}
	return out
}

// movesMax bounds the moves of a plan. No real change comes close.
const movesMax = 64

func (p *planner) membership() {
	p.joined = map[string]bool{}
	for range movesMax {
		m := NextMove(p.members, p.raft, p.in.Wanted.Spec.Replicas)
		switch m.Kind {
		case MoveNone:
			return
		case MoveEnlist:
			p.members, p.next = Enlisted(p.in.Wanted.Name, p.members, p.next)
		case MoveLearn:
			p.joined[m.ID] = true
			p.raft.Members[m.ID] = &storagepb.Member{Id: m.ID}
			p.step(StepJoin, m.ID, "member %s gets a volume of %s and a pod, catches up as a learner, and becomes a voter", m.ID, p.in.Wanted.Spec.Storage.Size.String())
		case MovePromote, MoveAwait:
			if !p.joined[m.ID] {
				p.step(StepJoin, m.ID, "learner %s becomes a voter once it has caught up", m.ID)
			}
			p.raft.Members[m.ID] = &storagepb.Member{Id: m.ID, Voter: true}
		case MoveRemove:
			p.leave(m.ID)
		}
	}
}

func (p *planner) leave(id string) {
	if id == p.raft.Leader {
		p.transfer("which is to leave")
		return
	}
	volume := "its volume is deleted"
	if p.in.Wanted.Spec.Storage.Retention.WhenScaled == v1.RetentionRetain {
		volume = "its volume is kept"
	}
	i := slices.IndexFunc(p.members, func(m v1.MemberStatus) bool { return m.ID == id })
	if p.members[i].Role == v1.RoleLost {
		volume = "it has lost its volume"
	}
	p.step(StepLeave, id, "member %s leaves, its pod ends, %s", id, volume)
	delete(p.raft.Members, id)
	p.members = slices.Delete(p.members, i, i+1)
}

// transfer moves the leadership to the voter that lags least, as the shard does.
func (p *planner) transfer(why string) {
	from := p.raft.Leader
	var voters []string
	for id, m := range p.raft.Members {
		if m.Voter && id != from {
			voters = append(voters, id)
		}
	}
	slices.SortFunc(voters, func(a, b string) int {
		return cmp.Or(cmp.Compare(p.raft.Members[a].Lag, p.raft.Members[b].Lag), cmp.Compare(a, b))
	})
	if len(voters) > 0 {
		p.raft.Leader = voters[0]
	}
	p.step(StepTransfer, from, "leadership moves off member %s, %s", from, why)
}

func (p *planner) rollout(hash string) {
	done := map[string]bool{}
	for range movesMax {
		id, ok := NextRestart(p.raft, p.in.Pods, func(pod *corev1.Pod) bool {
			return !done[pod.Name] && pod.Annotations[resource.AnnotationSpecHash] != hash
		})
		switch {
		case !ok:
			return
		case id == p.raft.Leader && p.raft.Voters() > 1:
			p.transfer("whose pod is to be replaced")
		default:
			done[id] = true
			p.step(StepRestart, id, "the pod of member %s is replaced, once the others can do without", id)
		}
	}
}

func (p *planner) warnOfSpec() {
	s := p.in.Wanted
	if s.Spec.Hibernated {
		p.warn("spec.hibernated is set: all pods end, the shard takes no records, and the other steps wait until it is unset")
	}
	if s.Spec.Paused {
		p.warn("spec.paused is set: all steps wait until it is unset")
	}
	if s.Spec.Replicas == 1 && (p.in.Live == nil || p.in.Live.Spec.Replicas != 1) {
		p.warn("with one member the shard tolerates no failure: a restart stops writes, and a lost volume loses the records")
	}
}

func (p *planner) warnOfSteps() {
	count := map[StepKind]int{}
	for _, s := range p.plan.Steps {
		count[s.Kind]++
	}
	if n := count[StepRestart]; n > 0 {
		p.warn("%d pods are replaced, one at a time", n)
	}
	if count[StepRestart] > 0 && p.raft.Voters() == 1 {
		p.warn("the shard has one voter: writes wait while its pod is replaced")
	}
	if c := count[StepLeave]; c > 0 && p.in.Wanted.Spec.Storage.Retention.WhenScaled == v1.RetentionDelete {
		p.warn("volumes of members that leave are deleted (spec.storage.retention.whenScaled)")
	}
}
