package state

import (
	"errors"
	"testing"
)

// TestMembership checks which batches are accepted from a producer with epoch 5 whose transaction is open or was ended
// by entry 10.
func TestMembership(t *testing.T) {
	ended := &Producer{Epoch: 5, transactions: transactions{Begun: -1, ended: 10}}
	open := &Producer{Epoch: 5, transactions: transactions{Begun: 7, ended: 10}}
	for name, tc := range map[string]struct {
		m     membership
		p     *Producer
		epoch int16
		want  error
	}{
		"outside of any": {membership{}, ended, 5, nil},
		"without a transaction, while one is open": {membership{}, open, 5, ErrOpenTransaction},
		"of the open one":                          {membership{transactional: true}, open, 5, nil},
		"not verified":                             {membership{transactional: true}, ended, 5, ErrNoTransaction},
		"verified after the end":                   {membership{true, Verification{CheckedAt: 10}}, ended, 5, nil},
		"verified before the end: may be late": {
			membership{true, Verification{CheckedAt: 9}}, ended, 5, ErrNoTransaction,
		},
		"verified before the end, with a strict epoch": {
			membership{true, Verification{CheckedAt: 9, Strict: true}}, ended, 5, nil,
		},
		"taken in by this very log": {
			membership{true, Verification{Strict: true, Term: 3}}, ended, 5, nil,
		},
	} {
		if err := tc.m.check(tc.p, tc.epoch); !errors.Is(err, tc.want) {
			t.Errorf("%s: %v, want %v", name, err, tc.want)
		}
	}
}
