package read

// WithoutContent returns a batch's description, without its bytes and cached records.
func WithoutContent(f Found) Found {
	f.Batch = nil
	f.Attributes = nil
	f.kept = nil
	return f
}
