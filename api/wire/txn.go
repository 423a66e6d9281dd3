package wire

// MaxTxnBody is the maximum length of the body of POST /api/txn. A transaction contains at most
// 4 MiB, and JSON needs up to 6 bytes for a character, but usually less than two.
const MaxTxnBody = 8 << 20

// Txn is the body of POST /api/txn.
type Txn struct {
	If   []Condition    `json:"if,omitempty" doc:"The comparisons. All refer to the state before the transaction."`
	Then []TxnOperation `json:"then,omitempty" doc:"The writes if all comparisons hold. Each key may occur once."`
	Else []TxnOperation `json:"else,omitempty" doc:"The writes otherwise. Each key may occur once. If there are none, the request fails with precondition-failed."`
}

// Steps returns the number of comparisons and writes.
func (t Txn) Steps() int { return len(t.If) + len(t.Then) + len(t.Else) }

// Condition is a comparison of a [Txn].
type Condition struct {
	Key       string  `json:"key,omitempty" doc:"The key." example:"hello"`
	KeyBase64 []byte  `json:"key_base64,omitempty" doc:"The key in Base64, if it is not valid UTF-8."`
	Revision  *uint64 `json:"revision" nullable:"false" doc:"The revision that the key must have; 0 means that it must not exist." example:"12"`
}

// TxnOperation is a write of a [Txn].
type TxnOperation struct {
	Op string `json:"op" enum:"put,delete" doc:"put: set the key to the value. delete: delete it, if it exists." example:"put"`
	KeyValue
	Session uint64 `json:"session,omitempty" doc:"Only for put: the session to which the key belongs from now on. The key is deleted when that session ends." example:"12"`
}

// TxnResult is the response to POST /api/txn.
type TxnResult struct {
	Succeeded bool   `json:"succeeded" doc:"Whether all comparisons held, so that the writes in \"then\" happened. Otherwise, those in \"else\" did." example:"true"`
	Revision  uint64 `json:"revision" doc:"The log index of the transaction, and the new revision of the keys that it has set." example:"12"`
}
