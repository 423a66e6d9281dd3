package cluster

import "math/rand/v2"

// pickRandom returns n random elements, or all if there are fewer. Nodes that repeatedly contact a few
// others reach all in the end, and their work does not grow with the square of the cluster's size.
func pickRandom[T any](all []T, n int) (picked []T) {
	for _, i := range rand.Perm(len(all))[:min(n, len(all))] {
		picked = append(picked, all[i])
	}
	return picked
}
