package index

// Inspect visits the rows of a Memory, as the function Inspect does for a sidecar. The Memory must not be in concurrent
// use. Entry, Moment, Hidden, Ref and Ending must be set.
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
