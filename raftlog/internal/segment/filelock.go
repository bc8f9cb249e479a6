package segment

// fileLock is a mutex that is held across file operations. It is a channel because a simulated disk is slow in virtual
// time, which does not advance while a goroutine waits for a sync.Mutex.
type fileLock chan struct{}

func newFileLock() fileLock { return make(fileLock, 1) }

func (l fileLock) Lock() { l <- struct{}{} }

func (l fileLock) TryLock() bool {
	select {
	case l <- struct{}{}:
		return true
	default:
		return false
	}
}

func (l fileLock) Unlock() { <-l }
