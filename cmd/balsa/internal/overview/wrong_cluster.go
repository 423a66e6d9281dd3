package overview

// StateWrongCluster is the state of a node that has probably created its cluster by mistake.
const StateWrongCluster = "wrong-cluster"
