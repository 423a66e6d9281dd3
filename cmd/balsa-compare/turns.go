package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
)

// comparison is a row for one variant of balsa, with a result of both sides for each complete round.
type comparison struct {
	row
	us, them     subject
	ours, theirs []result
}

// comparisons returns those of some rows, without results.
func (o options) comparisons(rows []row) (all []comparison) {
	for _, r := range rows {
		for _, program := range o.programs {
			c := comparison{row: r, us: o.subject(r.pair.ours, program), them: o.subject(r.pair.theirs, program)}
			isSame := func(other comparison) bool { return other.number == r.number && other.us == c.us }
			if !slices.ContainsFunc(all, isSame) {
				all = append(all, c)
			}
		}
	}
	return all
}

// compare measures the rows. Those with the same load share their measurements. If a load
// fails, it goes on with the next.
func compare(ctx context.Context, o options, rows []row) ([]comparison, error) {
	all := o.comparisons(rows)
	var loads []*load
	subjects := make(map[*load][]subject)
	for _, c := range all {
		loads = appendNew(loads, c.load)
		for _, s := range []subject{c.us, c.them} {
			if !o.measures(s.system) {
				continue
			}
			if err := o.build(ctx, s); err != nil {
				return nil, err
			}
			subjects[c.load] = appendNew(subjects[c.load], s)
		}
	}
	var failures []error
	for _, l := range loads {
		results, err := takeTurns(ctx, o, l, subjects[l])
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		if err != nil {
			failures = append(failures, fmt.Errorf("%s: %w", l.name, err))
		}
		for i, c := range all {
			if c.load == l {
				all[i].ours, all[i].theirs = results[c.us], results[c.them]
			}
		}
	}
	return all, errors.Join(failures...)
}

// appendNew appends an element unless the slice has it.
func appendNew[T comparable](all []T, element T) []T {
	if slices.Contains(all, element) {
		return all
	}
	return append(all, element)
}

// takeTurns starts all subjects, and measures one after the other in each round. It returns the
// results of each subject in the complete rounds, even if a later round fails.
func takeTurns(ctx context.Context, o options, l *load, subjects []subject) (results map[subject][]result, err error) {
	results = make(map[subject][]result)
	measure := make([]func(context.Context, options) (result, error), len(subjects))
	for i, s := range subjects {
		if l.failover {
			measure[i] = func(ctx context.Context, o options) (result, error) { return measureNewCluster(ctx, o, s, l) }
			continue
		}
		c, err := start(ctx, o, s, l)
		if err != nil {
			return results, fmt.Errorf("%s: %w", s, err)
		}
		defer c.stop()
		measure[i] = c.measure
	}
	if l.long {
		o.rounds = 1
	} else if l.failover {
		o.rounds = 2*o.rounds - 1
	}
	for round := range o.rounds {
		latest := make([]result, len(subjects))
		for turn := range subjects {
			i := (round + turn) % len(subjects) // another one is the first in each round
			if latest[i], err = measure[i](ctx, o); err != nil {
				return results, fmt.Errorf("round %d, %s: %w", round+1, subjects[i], err)
			}
			fmt.Fprintf(os.Stderr, "%s, round %d, %s: %s\n", l.name, round+1, subjects[i], latest[i])
		}
		for i, r := range latest {
			results[subjects[i]] = append(results[subjects[i]], r)
		}
	}
	return results, nil
}

func measureNewCluster(ctx context.Context, o options, s subject, l *load) (result, error) {
	c, err := start(ctx, o, s, l)
	if err != nil {
		return result{}, err
	}
	defer c.stop()
	return c.measure(ctx, o)
}
