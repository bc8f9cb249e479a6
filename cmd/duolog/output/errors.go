package output

type rewordedError struct {
	message string
	cause   error
}

// Reword returns an error with a new message and the kind of its cause.
func Reword(message string, cause error) error { return &rewordedError{message, cause} }

func (e *rewordedError) Error() string { return e.message }

func (e *rewordedError) Unwrap() error { return e.cause }
