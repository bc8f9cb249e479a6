package index

// Inspect shows the rows of a Memory that nothing else uses, as Inspect does for a sidecar. Entry, Moment, Hidden, Ref
// and Ending must be set.
func (m *Memory) Inspect(in Inspector) {
	for i := range m.runs {
		for j := range m.runs[i].Count {
			in.Entry(m.runs[i].Run, m.entry(&m.runs[i], j))
		}
	}
	for _, moment := range m.moments {
		in.Moment(moment)
	}
	for i := range m.endings.n {
		in.Ending(*m.endings.at(i))
	}
	for i := range m.hidden.n {
		in.Hidden(*m.hidden.at(i))
	}
	for i := range m.refs.n {
		in.Ref(*m.refs.at(i))
	}
}
