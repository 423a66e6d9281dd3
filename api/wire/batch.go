package wire

// Limits of POST /api/batch.
const (
	// MaxBatchOperations is the largest number of operations in a request. A transaction counts as its [Txn.Steps].
	MaxBatchOperations = 1024
	// MaxBatchBytes is the maximum length of the body.
	MaxBatchBytes = 1 << 20
)

// The values of BatchOperation.Op.
const (
	OpGet    = "get"
	OpPut    = "put"
	OpDelete = "delete"
	OpTxn    = "txn"
)

// BatchRequest is the body of POST /api/batch.
type BatchRequest struct {
	Operations []BatchOperation `json:"operations" minItems:"1" maxItems:"1024" doc:"The operations. They are independent, and there is no order between them."`
}

// BatchOperation is one operation of a [BatchRequest].
type BatchOperation struct {
	Op string `json:"op" enum:"get,put,delete,txn" doc:"get: read the key (linearizable). put: set it to the value. delete: delete it. txn: carry out a transaction." example:"put"`
	KeyValue
	Txn            *Txn    `json:"txn,omitempty" doc:"Only for txn: the body of POST /api/txn."`
	IfRevision     *uint64 `json:"if_revision,omitempty" doc:"Write only if the key has this revision; 0 means that it must not exist." example:"12"`
	IdempotencyKey string  `json:"idempotency_key,omitempty" doc:"Makes retries of this write safe. The numbers of the session and of the request: 12-3 is request 3 of session 12. Each write of a batch needs a session of its own. See POST /api/sessions." example:"12-3"`
}

// BatchResponse is the response to POST /api/batch.
type BatchResponse struct {
	Results []BatchResult `json:"results" doc:"The results, in the order of the operations."`
}

// BatchResult is the result of one operation of a [BatchRequest].
type BatchResult struct {
	Problem      *Problem `json:"problem,omitempty" doc:"The error of this operation: the same as in the response to a single request. Missing if the operation succeeded."`
	Revision     uint64   `json:"revision,omitempty" doc:"After a read, the revision of the key. After a write, its log index." example:"12"`
	Succeeded    *bool    `json:"succeeded,omitempty" doc:"Only after a transaction: whether all comparisons held."`
	AppliedIndex uint64   `json:"applied_index,omitempty" doc:"Only after a read: the last log entry that the value reflects." example:"15"`
	Session      uint64   `json:"session,omitempty" doc:"Only after a read: the session that the key belongs to, if there is one." example:"11"`
	Value        *string  `json:"value,omitempty" doc:"Only after a read: the value. Missing if it is not valid UTF-8." example:"world"`
	ValueBase64  []byte   `json:"value_base64,omitempty" doc:"Only after a read: the value in Base64, if it is not valid UTF-8."`
}
