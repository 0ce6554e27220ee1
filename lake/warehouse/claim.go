package warehouse

import (
	"cmp"
	"context"
	"strings"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"
	"github.com/google/uuid"

	"github.com/countinghouse/countinghouse/internal/recovery/history/lineage"
)

// These are properties of the last table. A lake that only one branch has written has neither.
const (
	// claimProperty is "HISTORY UUID" of the latest claim.
	claimProperty = "countinghouse.claim"
	// fencedProperty is the UUID of a claim after which all tables were fenced.
	fencedProperty = "countinghouse.fenced"
)

// Claim says which branch of a history may add rows to a lake.
type Claim struct {
	History lineage.Name
	// ID is new each time that the lake passes to another branch.
	ID string
	// Fenced says that no commit under an earlier claim can still succeed.
	Fenced bool
}

// ClaimOf returns the claim on the lake whose last table this is.
func ClaimOf(last *table.Table) Claim {
	properties := last.Properties()
	name, id, _ := strings.Cut(cmp.Or(properties[claimProperty], properties[historyProperty]), " ")
	return Claim{History: lineage.Name(name), ID: id, Fenced: properties[fencedProperty] == id}
}

// ClaimFor gives the lake to a branch, and fences the last table.
func ClaimFor(ctx context.Context, last *table.Table, branch lineage.Name) (*table.Table, error) {
	return fenceNoting(ctx, last, iceberg.Properties{claimProperty: string(branch) + " " + uuid.NewString()})
}

// Fence fails every commit that is based on an earlier version of a table. Its errors are like those of Append.
func Fence(ctx context.Context, t *table.Table) (*table.Table, error) {
	return fenceNoting(ctx, t, nil)
}

// fenceNoting commits a snapshot without new rows. A change of properties alone would conflict with no commit.
func fenceNoting(ctx context.Context, t *table.Table, notes iceberg.Properties) (*table.Table, error) {
	summary := iceberg.Properties{throughProperty: cmp.Or(t.Properties()[throughProperty], "0")}
	return commitFiles(ctx, t, func(tx *table.Transaction) error {
		if err := tx.AddFiles(ctx, nil, summary, true); err != nil { // AddDataFiles would make no snapshot
			return err
		}
		return tx.SetProperties(notes)
	})
}

// NoteFenced commits that all tables were fenced after the last table's claim.
func NoteFenced(ctx context.Context, last *table.Table) error {
	_, err := commitFiles(ctx, last, func(tx *table.Transaction) error {
		return tx.SetProperties(iceberg.Properties{fencedProperty: ClaimOf(last).ID})
	})
	return err
}
