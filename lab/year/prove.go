package year

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

// ownedByTrades computes each account's balance and positions from only cash movements, trades and settlements:
//
//	balance = deposits − withdrawals + sold − bought − fees + lots held × their last settlement price
//
// Lots of an expired contract are worth their final price, rounded to minor units for each lot.
const ownedByTrades = `
with worth as (
	select s.instrument, arg_max(s.final, s.seq) as expired,
		arg_max(round(s.price * t.value * pow(10, t.decimals)::bigint / t.units), s.seq)::bigint as lot
	from stored.settlements s join (
		select instrument, any_value(tick_value_units) as value, any_value(tick_units) as units, any_value(decimals) as decimals
		from stored.terms group by instrument
	) t using (instrument) group by s.instrument
), ticks as (
	select instrument, any_value(tick_value_units) as value from stored.terms group by instrument
), fills as (
	select instrument, taker_account as account, if(taker_side = 'buy', volume, -volume) as lots, price_ticks, taker_fee as fee from stored.trades
	union all
	select instrument, maker_account, if(taker_side = 'buy', -volume, volume), price_ticks, maker_fee from stored.trades
), positions as (
	select account, instrument, sum(lots)::bigint as lots, sum(lots * price_ticks * value)::bigint as cost, sum(fee * 100)::bigint as fees
	from fills join ticks using (instrument) group by account, instrument
), cash as (
	select account, sum(case event when 'deposit' then amount when 'withdraw' then -amount else 0 end * 100)::bigint as amount
	from stored.cash_movements group by account
), traded as (
	select account, sum(lots * lot - cost - fees)::bigint as amount,
		string_agg(instrument || ':' || lots, ' ' order by instrument) filter (lots <> 0 and not expired) as positions
	from positions join worth using (instrument) group by account
)
select account, cash.amount + coalesce(traded.amount, 0) as balance, coalesce(positions, '') as positions
from cash left join traded using (account) order by account`

// prove compares the lake with the exchange and the shards.
func (r *run) prove(ctx context.Context) error {
	r.Progress("exporting what is left")
	if err := r.stopExporter(); err != nil {
		return fmt.Errorf("the exporter failed: %w: see %s", err, filepath.Join(r.Dir, "exporter.log"))
	}
	shards := filepath.Join(r.Dir, localcluster.MapFile)
	if _, err := output(ctx, r.Exporter, "--shards", shards, "--lake", r.lake(), "--once", "-o", "json"); err != nil {
		return err
	}
	r.Progress("computing balances and positions from the lake")
	if err := r.compareAccounts(ctx); err != nil {
		return err
	}
	was, err := chains(ctx, shards)
	if err != nil {
		return err
	}
	r.cluster.Close()
	r.cluster = nil
	r.Progress("restoring new shards from the lake")
	return r.compareRestored(ctx, was)
}

func (r *run) fault(format string, args ...any) {
	r.report.Faults = append(r.report.Faults, fmt.Sprintf(format, args...))
}

func (r *run) compareAccounts(ctx context.Context) error {
	text, err := output(ctx, r.SQL, "--lake", r.lake(), "-o", "json", "-c", ownedByTrades)
	if err != nil {
		return err
	}
	var rows []struct {
		Account   json.Number
		Balance   json.Number
		Positions string // such as "IC2601:3 IF2601:-1"
	}
	if err := json.Unmarshal(text, &rows); err != nil {
		return fmt.Errorf("the answer to the accounts' query: %w", err)
	}
	faults := len(r.report.Faults)
	for _, row := range rows {
		want, open := r.last.Accounts[row.Account.String()]
		if !open || row.Balance.String() != fmt.Sprint(want.Balance) || row.Positions != want.Positions {
			r.fault("account %s has %s and %q by the lake's trades, %d and %q by the exchange", row.Account, row.Balance, row.Positions, want.Balance, want.Positions)
		}
	}
	if len(rows) != len(r.last.Accounts) {
		r.fault("the lake knows %d accounts, the exchange %d", len(rows), len(r.last.Accounts))
	}
	r.report.AccountsMatch = len(r.report.Faults) == faults
	return nil
}

// compareRestored restores the lake into new shards, and starts an exchange on them.
func (r *run) compareRestored(ctx context.Context, was map[string]string) error {
	dir := filepath.Join(r.Dir, "restored")
	if _, err := output(ctx, r.Exporter, "restore", "--from", r.lake(), "--data-dir", dir, "-o", "json"); err != nil {
		return err
	}
	cluster, shards, err := localcluster.Layout(dir)
	if err != nil {
		return err
	}
	c, err := localcluster.StartVenue(ctx, localcluster.Options{Cluster: cluster, Dir: dir, Command: r.NodeCommand, Shards: shards})
	if err != nil {
		return err
	}
	defer c.Close()
	is, err := chains(ctx, c.MapPath)
	if err != nil {
		return err
	}
	faults := len(r.report.Faults)
	for _, name := range slices.Sorted(maps.Keys(was)) {
		if is[name] != was[name] {
			r.fault("the restored stream %s has %q, the one before had %q", name, is[name], was[name])
		}
	}
	if len(is) != len(was) {
		r.fault("%d streams are restored of %d", len(is), len(was))
	}
	shardClient, err := client.New(c.Map(), client.Options{})
	if err != nil {
		return err
	}
	defer shardClient.Close()
	rebuilt, err := exchange.Rebuild(ctx, shardClient, exchange.RebuildOptions{})
	if err != nil {
		return fmt.Errorf("rebuild an exchange from the restored shards: %w", err)
	}
	if hash := rebuilt.State.Hash(); hash != r.last.Hash {
		r.fault("an exchange on the restored shards has the state %s, the one before had %s", hash, r.last.Hash)
	}
	r.report.RestoredIdentical = len(r.report.Faults) == faults
	return nil
}

// output runs a program and returns its standard output. The error includes its standard error.
func output(ctx context.Context, program string, args ...string) ([]byte, error) {
	out, err := exec.CommandContext(ctx, program, args...).Output()
	var failed *exec.ExitError
	if errors.As(err, &failed) {
		return nil, fmt.Errorf("%s %s: %w: %s", filepath.Base(program), args[0], err, failed.Stderr)
	}
	return out, err
}

// memoryOf returns a process's resident memory in bytes, 0 if it has exited.
func memoryOf(pid int) uint64 {
	var pages, resident uint64
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	if err != nil {
		return 0
	}
	if _, err := fmt.Sscan(string(text), &pages, &resident); err != nil {
		return 0
	}
	return resident * uint64(os.Getpagesize())
}
