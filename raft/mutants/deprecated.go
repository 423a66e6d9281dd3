package mutants

// This file contains the names of release 743903b that were renamed later.

// Deprecated: Use [ErrTimeout].
var ErrEndless = ErrTimeout

// Deprecated: Use [CheckTimeout].
const Patience = CheckTimeout

// Deprecated: Use [HuntPackage].
const TrialPackage = HuntPackage

// Deprecated: Use [Mutant.KilledByKind].
func (m Mutant) DiesOf(kind Kind) bool { return m.KilledByKind(kind) }
