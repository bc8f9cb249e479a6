#include "textflag.h"

// FOLD multiplies the four lanes of sum forward, and adds the 64 bytes that lie there.
#define FOLD(sum, at) \
	VPCLMULQDQ $0x00, Z4, sum, Z5  \
	VPCLMULQDQ $0x11, Z4, sum, sum \
	VPTERNLOGQ $0x96, at(SI), Z5, sum

// func fold512(register uint32, b []byte, by *[2]uint64) uint32
TEXT ·fold512(SB), NOSPLIT, $256-44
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

// FOLD256 is FOLD for two lanes and 32 bytes.
#define FOLD256(sum, at) \
	VPCLMULQDQ $0x00, Y8, sum, Y9  \
	VPCLMULQDQ $0x11, Y8, sum, sum \
	VPXOR      at(SI), Y9, Y9      \
	VPXOR      Y9, sum, sum

// func fold256(register uint32, b []byte, by *[2]uint64) uint32
TEXT ·fold256(SB), NOSPLIT, $256-44
	MOVL           register+0(FP), AX
	MOVQ           b_base+8(FP), SI
	MOVQ           b_len+16(FP), CX
	MOVQ           by+32(FP), DX
	VBROADCASTI128 (DX), Y8

	VMOVD   AX, X0
	VPXOR   (SI), Y0, Y0
	VMOVDQU 32(SI), Y1
	VMOVDQU 64(SI), Y2
	VMOVDQU 96(SI), Y3
	VMOVDQU 128(SI), Y4
	VMOVDQU 160(SI), Y5
	VMOVDQU 192(SI), Y6
	VMOVDQU 224(SI), Y7

next:
	ADDQ $256, SI
	SUBQ $256, CX
	JZ   reduce
	FOLD256(Y0, 0)
	FOLD256(Y1, 32)
	FOLD256(Y2, 64)
	FOLD256(Y3, 96)
	FOLD256(Y4, 128)
	FOLD256(Y5, 160)
	FOLD256(Y6, 192)
	FOLD256(Y7, 224)
	JMP  next

reduce:
	VMOVDQU Y0, 0(SP)
	VMOVDQU Y1, 32(SP)
	VMOVDQU Y2, 64(SP)
	VMOVDQU Y3, 96(SP)
	VMOVDQU Y4, 128(SP)
	VMOVDQU Y5, 160(SP)
	VMOVDQU Y6, 192(SP)
	VMOVDQU Y7, 224(SP)
	VZEROUPPER
	XORL    AX, AX

word:
	CRC32Q (SP)(CX*1), AX
	ADDQ   $8, CX
	CMPQ   CX, $256
	JB     word
	MOVL   AX, ret+40(FP)
	RET

// func hasVPCLMULQDQ() bool
TEXT ·hasVPCLMULQDQ(SB), NOSPLIT, $0-1
	MOVL $7, AX
	XORL CX, CX
	CPUID
	BTL  $10, CX
	SETCS ret+0(FP)
	RET
