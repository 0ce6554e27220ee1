package up

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/countinghouse/countinghouse/internal/cli/program"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
	"github.com/countinghouse/countinghouse/storagenode/health"
	"github.com/countinghouse/countinghouse/writer/updir"
)

const overviewPath = "/v1/overview"

const (
	// inspectEvery is how long an inspection counts, if the SQL server has answered within sqlCheckWait.
	inspectEvery = 5 * time.Second
	sqlCheckWait = 3 * time.Second
	// diskBytesLow leaves time to act before a node refuses records.
	diskBytesLow = 1 << 30
)

// overview is the answer of overviewPath. The sidecar's openapi.patch.yaml describes its fields.
type overview struct {
	Time     int64          `json:"time,string"`
	Problems []string       `json:"problems"`
	Clusters []clusterState `json:"clusters"`
	HasSQL   bool           `json:"hasSql"`
	Disk     *diskRoom      `json:"disk,omitempty"`
}

type clusterState struct {
	Name   string          `json:"name"`
	State  string          `json:"state"`
	Status json.RawMessage `json:"status,omitempty"`

	problems []string
}

type diskRoom struct {
	Free  uint64 `json:"freeBytes,string"`
	Total uint64 `json:"totalBytes,string"`

	dir string
}

// overseer serves overviewPath.
type overseer struct {
	venue    *venue
	checkSQL func(context.Context) error

	mu   sync.Mutex // guards last, and is held during an inspection
	last inspection
}

// inspection has the findings that cost too much for each request.
type inspection struct {
	ended    time.Time
	hasSQL   bool
	problems []string
}

func (o *overseer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	_ = json.NewEncoder(w).Encode(o.look(r.Context())) // the caller has gone
}

func (o *overseer) look(ctx context.Context) overview {
	v, found := o.venue, o.inspect()
	all, dirs := v.list.Last(), []string{v.up.Dir}
	view := overview{Problems: []string{}, Clusters: make([]clusterState, len(all)), HasSQL: found.hasSQL}
	var asking sync.WaitGroup
	for i, l := range all {
		asking.Go(func() { view.Clusters[i] = v.stateOf(ctx, l) })
		dirs = append(dirs, l.LakeDir(), v.up.dirOf(l.Cluster))
	}
	asking.Wait()
	view.Time = time.Now().UnixNano()
	for _, c := range view.Clusters {
		view.Problems = append(view.Problems, c.problems...)
	}
	view.Problems = causesOf(append(view.Problems, found.problems...), v.up.Dir)
	view.Disk = fullestDisk(dirs)
	if d := view.Disk; d != nil && d.Free < diskBytesLow {
		view.Problems = append(view.Problems, fmt.Sprintf("The disk of %s has only %d MiB left: make room, or publishing will be refused", d.dir, d.Free>>20))
	}
	return view
}

// causesOf replaces the many problems that follow from a lost directory with one.
func causesOf(problems []string, dir string) []string {
	if updir.MayExist(dir) {
		return problems
	}
	return []string{fmt.Sprintf("The folder %s was moved or deleted. Stop up, and put the folder back, or start up with its new place as --dir", dir)}
}

// inspect does not take a caller's context, because others get its findings too.
func (o *overseer) inspect() inspection {
	asked := time.Now()
	o.mu.Lock()
	defer o.mu.Unlock()
	isFresh := o.last.hasSQL && time.Since(o.last.ended) < inspectEvery
	if isFresh || o.last.ended.After(asked) {
		return o.last
	}
	problems, fault := o.venue.unreadRecords(), o.askSQL()
	if fault != nil {
		problems = append(problems, "Queries fail: "+status.Convert(fault).Message())
	}
	o.last = inspection{ended: time.Now(), hasSQL: fault == nil, problems: problems}
	return o.last
}

func (o *overseer) askSQL() error {
	if _, err := program.Beside("countinghouse-sql"); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), sqlCheckWait)
	defer cancel()
	return o.checkSQL(ctx)
}

// unreadRecords says which records of the directory no reader sees.
func (v *venue) unreadRecords() (problems []string) {
	survey, err := updir.Load(v.up.list())
	if err != nil {
		return []string{err.Error()}
	}
	note := func(cluster string, err error) {
		if err != nil && !errors.Is(err, updir.ErrImporting) {
			problems = append(problems, fmt.Sprintf("Cluster %s: %v", cluster, err))
		}
	}
	for _, c := range survey.Unserved {
		note(c.Name, c.Err)
	}
	for _, c := range survey.Clusters {
		note(c.Name, survey.CheckEnded(c, nil))
		if v.hasLostLake(c) {
			problems = append(problems, v.explainLostLake(c))
		}
	}
	return problems
}

func (v *venue) stateOf(ctx context.Context, l listed) clusterState {
	r := l.Member
	switch {
	case r == nil && l.HasEnded():
		return clusterState{Name: l.Name, State: "ended"}
	case r == nil:
		return clusterState{Name: l.Name, State: "elsewhere"}
	case r.ended.Err() != nil:
		return v.downState(l, cmp.Or(r.err, errDown))
	}
	select {
	case <-r.opened:
	default:
		return clusterState{Name: l.Name, State: "starting", problems: []string{"Engine " + l.Name + " is still starting, and its requests wait"}}
	}
	s, err := r.publisher.GetStatus(ctx, new(pb.StatusRequest))
	if err != nil {
		return v.downState(l, errors.New(status.Convert(err).Message()))
	}
	s.Backup.Problem = backupProblem(s.Backup.Problem, v.up.dirOf(l.Cluster), l.LakeDir())
	if _, err := program.Beside("exporter"); err != nil {
		s.Backup.Problem = err.Error()
	}
	text, _ := protojson.MarshalOptions{EmitDefaultValues: true}.Marshal(s) // without it, the status is left out
	return clusterState{Name: l.Name, State: "running", Status: text, problems: problemsOf(cmp.Or(s.Engine, l.Name), s)}
}

func (v *venue) downState(l listed, why error) clusterState {
	return clusterState{Name: l.Name, State: "down", problems: []string{v.explainDown(l.Cluster, why)}}
}

func problemsOf(engine string, s *pb.Status) (problems []string) {
	writer := health.Writer{Name: engine, Delay: s.Delay, InstrumentFaults: s.InstrumentFaults}
	for _, fault := range health.Faults(health.Cluster{Name: engine, Writers: []health.Writer{writer}, Backup: s.Backup.Problem}) {
		problems = append(problems, strings.ToUpper(fault.Text[:1])+fault.Text[1:])
	}
	return problems
}

// fullestDisk skips the directories that it cannot ask about, such as "". It returns nil if that leaves none.
func fullestDisk(dirs []string) (fullest *diskRoom) {
	for _, dir := range dirs {
		var fs unix.Statfs_t
		if unix.Statfs(dir, &fs) != nil {
			continue
		}
		block := uint64(fs.Frsize)
		d := &diskRoom{Free: fs.Bavail * block, Total: (fs.Blocks - fs.Bfree + fs.Bavail) * block, dir: dir}
		if fullest == nil || d.Free < fullest.Free {
			fullest = d
		}
	}
	return fullest
}
