package probe

// DecideDeliveries is like [Decide] for a step in which several messages arrived. It returns a
// decision for each message, which may be nil. Of a very long step, the first ones are missing.
func DecideDeliveries(name string) []*Decision {
	all, count := events, reached
	defer func() { events, reached = all, count }()
	var deliveries [][]event
	delivering := false
	for i := max(0, count-maxEvents); i < count; i++ {
		e := all[i%maxEvents]
		if f := e.describe(); e.point == entered && f.isExportedMethod() {
			switch f.Name {
			case "Step":
				deliveries, delivering = append(deliveries, nil), true
			case "Tick": // perhaps on another server
				delivering = false
			}
		}
		if delivering {
			deliveries[len(deliveries)-1] = append(deliveries[len(deliveries)-1], e)
		}
	}
	var decisions []*Decision
	for _, delivery := range deliveries {
		events, reached = delivery, len(delivery)
		decisions = append(decisions, Decide(name))
	}
	return decisions
}
