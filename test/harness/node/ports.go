package node

import "github.com/duolog/duolog/internal/testing/loopback"

// FreeAddresses returns distinct unused addresses of 127.0.0.1, reserved against other test processes.
func FreeAddresses(count int) ([]string, error) { return loopback.FreeAddresses(count) }
