#include "textflag.h"

// FOLD multiplies the four lanes of sum forward, and adds the 64 bytes that lie there.
#define FOLD(sum, at) \
	VPCLMULQDQ $0x00, Z4, sum, Z5  \
	VPCLMULQDQ $0x11, Z4, sum, sum \
	VPTERNLOGQ $0x96, at(SI), Z5, sum

// func fold(register uint32, b []byte, by *[2]uint64) uint32
TEXT ·fold(SB), NOSPLIT, $256-44
	MOVL            register+0(FP), AX
	MOVQ            b_base+8(FP), SI
	MOVQ            b_len+16(FP), CX
	MOVQ            by+32(FP), DX
	VBROADCASTI32X4 (DX), Z4

	// Z0 to Z3 are 256 bytes that have the checksum of all that was read.
	VMOVD     AX, X0
	VPXORQ    (SI), Z0, Z0
	VMOVDQU64 64(SI), Z1
	VMOVDQU64 128(SI), Z2
	VMOVDQU64 192(SI), Z3

next:
	ADDQ $256, SI
	SUBQ $256, CX
	JZ   reduce
	FOLD(Z0, 0)
	FOLD(Z1, 64)
	FOLD(Z2, 128)
	FOLD(Z3, 192)
	JMP  next

reduce:
	VMOVDQU64 Z0, 0(SP)
	VMOVDQU64 Z1, 64(SP)
	VMOVDQU64 Z2, 128(SP)
	VMOVDQU64 Z3, 192(SP)
	VZEROUPPER
	XORL      AX, AX

word:
	CRC32Q (SP)(CX*1), AX
	ADDQ   $8, CX
	CMPQ   CX, $256
	JB     word
	MOVL   AX, ret+40(FP)
	RET
