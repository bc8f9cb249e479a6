package bench

import (
	"os"
	"syscall"
)

// warmBytes is about what one run writes.
const warmBytes = 2560 << 20

// warmMemory touches memory and frees it, right before a run that fills the page cache. A virtual machine gives free memory back to its host, and
// whoever touches it next pays several times the cost of the copy. Which server that is would be a matter of luck.
func warmMemory() error {
	memory, err := syscall.Mmap(-1, 0, warmBytes, syscall.PROT_WRITE, syscall.MAP_PRIVATE|syscall.MAP_ANON)
	if err != nil {
		return err
	}
	for at := 0; at < len(memory); at += os.Getpagesize() {
		memory[at] = 1
	}
	return syscall.Munmap(memory)
}
