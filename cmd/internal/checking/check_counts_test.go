package checking

import "testing"

func TestCountsAddUp(t *testing.T) {
	const put, get = `put "value":1`, `get -> "value":1`
	wantResult(t, own("values", put, get), 0, `^linearizable: 2 operations\n[^\n]*on 1 key\n$`)

	requests := []string{
		put, get, put + ` -> "outcome":"failed"`, put + ` -> "outcome":"unknown"`, `get -> "outcome":"unknown"`,
		`stale-get -> "value":1`, `create "value":2 -> "outcome":"conflict"`,
	}
	const others = `, 1 failed, 1 read without a response, 1 stale read checked separately\n`
	wantResult(t, own("values", requests...), 0, `^linearizable: 4 operations\n2 of 3 reads and 1 of 4 writes.*\n7 operations in all: 4 checked \(1 conflict\)`+others)
	wantResult(t, own("values", append(requests, `get -> "value":3`)...), 1, `of 5 operations\n8 operations in all: 5 checked \(1 conflict\)`+others)

	wantResult(t, jepsen("txn [[:w 1 1]]", "txn [[:r 1 1] [:w 1 2]]", "txn []"), 0,
		`1 of 1 read and 2 of 2 writes.*both a read and a write: 1 transaction\n.*neither a read nor a write: 1 transaction`)

	const missing = "{:process 0 :type :invoke :f :cas :value [1 2]} {:process 0 :type :fail :f :cas :error :key-does-not-exist}"
	wantResult(t, missing+jepsen("write 1", "read nil -> 1"), 0, `4 operations in all: 3 checked, 1 failed\ncounted twice.*: 1 comparison`)
}
