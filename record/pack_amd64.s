#include "go_asm.h"
#include "textflag.h"

// The AVX2 functions keep a record's twelve differences in three vectors:
//
//	Y0  GlobalSeq, Time, body words 0 and 1
//	Y1  body words 2 to 5
//	Y2  body words 6 to 9
//
// The AVX-512 functions keep body words 2 to 9 in Z1. All use these registers:
//
//	DI   the record, R10 the end of the records
//	SI   the packed record, R11 the last address that has a whole window behind it
//	R8   the shuffles (AVX2 only)
//	R9   the history, CX its body for the record's type
//	R12  a constant: the low four bits of six bytes; of eight in packAVX512
//	R13  a constant: 1 in six bytes; in eight in unpackAVX512
//	X12  the history's words 0 and 1: version and seq
//	X13  its words 2 and 3: GlobalSeq and Time
//	X14  its words 4 and 5: the instrument
//	X11  a constant: what X12 grows by with each record
//	Y15  zero

// BEGIN expects the number of records in R10 and that of the packed bytes in R11.
#define BEGIN \
	SHLQ    $7, R10                           \
	ADDQ    DI, R10                           \
	LEAQ    -const_packedWindow(SI)(R11*1), R11 \
	MOVQ    $0x0f0f0f0f0f0f, R12              \
	MOVQ    $0x010101010101, R13              \
	VMOVDQU history_header+0(R9), X12         \
	VMOVDQU history_header+16(R9), X13        \
	VMOVDQU history_header+32(R9), X14        \
	VMOVDQU seqStep<>(SB), X11                \
	VPXOR   Y15, Y15, Y15

#define END \
	VMOVDQU X12, history_header+0(R9)  \
	VMOVDQU X13, history_header+16(R9) \
	VZEROUPPER

// BODY turns the type in CX into the address of its body in the history.
#define BODY \
	ANDL $15, CX        \
	LEAL (CX)(CX*4), CX \
	SHLL $4, CX         \
	LEAQ history_bodies(R9)(CX*1), CX

// ENDS turns the twelve lengths in DX into six bytes: where each pair of differences ends. It changes BX.
#define ENDS \
	MOVQ  DX, BX  \
	SHRQ  $4, BX  \
	ANDQ  R12, DX \
	ANDQ  R12, BX \
	ADDQ  BX, DX  \
	IMULQ R13, DX

// NEXTPAIR moves BX, the offset of a pair, to the end of that pair.
#define NEXTPAIR \
	MOVBLZX DX, BX \
	SHRQ    $8, DX

// READ unpacks a pair of differences into the two words of x.
#define READ(pair, x) \
	MOVBLZX (1+pair)(SI), AX                    \
	SHLL    $4, AX                              \
	VMOVDQU const_packedHeadBytes(SI)(BX*1), x \
	VPSHUFB (R8)(AX*1), x, x                    \
	NEXTPAIR

// WRITE packs the two words of x. The lengths of the pair are in the low byte of R14.
#define WRITE(x) \
	MOVBLZX R14, AX                             \
	SHRQ    $8, R14                             \
	SHLL    $4, AX                              \
	VPSHUFB (R8)(AX*1), x, X3                   \
	VMOVDQU X3, const_packedHeadBytes(SI)(BX*1) \
	NEXTPAIR

// SIGNED turns each word of y into y>>1 ^ -(y&1). Y10 has 1 in each word.
#define SIGNED(y) \
	VPAND  Y10, y, Y3  \
	VPSRLQ $1, y, y    \
	VPSUBQ Y3, Y15, Y3 \
	VPXOR  Y3, y, y

// UNSIGNED is the inverse of SIGNED.
#define UNSIGNED(y) \
	VPCMPGTQ y, Y15, Y3 \
	VPADDQ   y, y, y    \
	VPXOR    Y3, y, y

// LENGTHS sets each word of to to the length of y's word, shifted to its place among the twelve. A word's length is the
// number of bytes that are not zero, once each byte has been ORed into those below it. Y10 has 1 in each byte.
#define LENGTHS(y, shifts, to) \
	VPSRLQ  $8, y, to    \
	VPOR    y, to, to    \
	VPSRLQ  $16, to, Y3  \
	VPOR    Y3, to, to   \
	VPSRLQ  $32, to, Y3  \
	VPOR    Y3, to, to   \
	VPMINUB Y10, to, to  \
	VPSADBW Y15, to, to  \
	VPSLLVQ shifts, to, to

// MORE jumps to end unless there is another record, and a whole window.
#define MORE \
	CMPQ DI, R10 \
	JGE  end     \
	CMPQ SI, R11 \
	JGT  end

// PACKBEGIN loads the arguments. X8 gets the bits of words 0 and 1 that may differ from X12. X9 is odd.
#define PACKBEGIN \
	MOVQ     h+0(FP), R9          \
	MOVQ     rs_base+8(FP), DI    \
	MOVQ     rs_len+16(FP), R10   \
	MOVQ     out_base+32(FP), SI  \
	MOVQ     out_len+40(FP), R11  \
	BEGIN                         \
	MOVQ     $const_firstWord, AX \
	VMOVQ    AX, X8               \
	VPXOR    X9, X9, X9

// PACKCHECK adds what is unexpected in the record to X9.
#define PACKCHECK \
	VPXOR  0(DI), X12, X3  \
	VPANDN X3, X8, X3      \
	VPXOR  32(DI), X14, X4 \
	VPOR   X3, X9, X9      \
	VPOR   X4, X9, X9      \
	VPADDQ X11, X12, X12

// PACKHEAD writes the head: type, FlagLast, and the lengths in R14.
#define PACKHEAD \
	MOVBLZX 1(DI), AX              \
	ANDL    $const_packedTypes, AX \
	MOVBLZX 2(DI), BX              \
	ANDL    $const_FlagLast, BX    \
	SHLL    $7, BX                 \
	ORL     BX, AX                 \
	MOVQ    R14, BX                \
	SHLQ    $8, BX                 \
	ORQ     BX, AX                 \
	MOVQ    AX, (SI)

// PACKEND stores the results.
#define PACKEND \
	SUBQ    rs_base+8(FP), DI   \
	SHRQ    $7, DI              \
	MOVQ    DI, done+56(FP)     \
	SUBQ    out_base+32(FP), SI \
	MOVQ    SI, used+64(FP)     \
	VPSRLDQ $8, X9, X3          \
	VPOR    X3, X9, X9          \
	VMOVQ   X9, AX              \
	MOVQ    AX, odd+72(FP)      \
	END

// UNPACKBEGIN loads the arguments. X7 masks the low three bits of each length.
#define UNPACKBEGIN \
	MOVQ     h+0(FP), R9           \
	MOVQ     rs_base+8(FP), DI     \
	MOVQ     rs_len+16(FP), R10    \
	MOVQ     in_base+32(FP), SI    \
	MOVQ     in_len+40(FP), R11    \
	BEGIN                          \
	VPXOR    X9, X9, X9            \
	VPXOR    X8, X8, X8            \
	MOVQ     $0x77777777777700, AX \
	VMOVQ    AX, X7

// UNPACKCHECK ORs the head into X9, and the top bits of its lengths above 8 into X8. Adding 7 to the low three bits of a
// length sets the top bit unless they are 0.
#define UNPACKCHECK \
	VMOVQ  (SI), X4   \
	VPOR   X4, X9, X9 \
	VPAND  X7, X4, X3 \
	VPADDQ X7, X3, X3 \
	VPAND  X4, X3, X3 \
	VPOR   X3, X8, X8

// UNPACKFIRST writes words 0 and 1: version, type, FlagLast from bit 7 to bit 16, and seq. It leaves the type in CX.
#define UNPACKFIRST \
	MOVBLZX (SI), CX              \
	MOVL    CX, AX                \
	ANDL    $const_packedLast, AX \
	LEAL    (AX)(CX*1), AX        \
	SHLL    $8, AX                \
	VMOVQ   AX, X3                \
	VPOR    X12, X3, X3           \
	VMOVDQU X3, 0(DI)             \
	VPADDQ  X11, X12, X12

// UNPACKEND stores the results.
#define UNPACKEND \
	SUBQ  rs_base+8(FP), DI         \
	SHRQ  $7, DI                    \
	MOVQ  DI, done+56(FP)           \
	SUBQ  in_base+32(FP), SI        \
	MOVQ  SI, used+64(FP)           \
	VMOVQ X9, AX                    \
	SHRQ  $const_packedHeadBits, AX \
	VMOVQ X8, BX                    \
	MOVQ  $const_lengthTops, CX     \
	ANDQ  CX, BX                    \
	ORQ   BX, AX                    \
	MOVQ  AX, odd+72(FP)            \
	END

DATA  seqStep<>+0(SB)/8, $0
DATA  seqStep<>+8(SB)/8, $1
GLOBL seqStep<>(SB), RODATA|NOPTR, $16

DATA  shifts<>+0(SB)/8, $0
DATA  shifts<>+8(SB)/8, $4
DATA  shifts<>+16(SB)/8, $8
DATA  shifts<>+24(SB)/8, $12
DATA  shifts<>+32(SB)/8, $16
DATA  shifts<>+40(SB)/8, $20
DATA  shifts<>+48(SB)/8, $24
DATA  shifts<>+56(SB)/8, $28
DATA  shifts<>+64(SB)/8, $32
DATA  shifts<>+72(SB)/8, $36
DATA  shifts<>+80(SB)/8, $40
DATA  shifts<>+88(SB)/8, $44
GLOBL shifts<>(SB), RODATA|NOPTR, $96

// func packAVX2(h *history, rs []Record, out []byte) (done, used int, odd uint64)
TEXT ·packAVX2(SB), NOSPLIT, $0-80
	PACKBEGIN
	LEAQ     ·fromWords(SB), R8
	VPCMPEQB Y10, Y10, Y10
	VPABSB   Y10, Y10

next:
	MORE
	PACKCHECK

	MOVBLZX     1(DI), CX
	BODY
	VINSERTI128 $1, 0(CX), Y13, Y3
	VMOVDQU     16(DI), X13
	VMOVDQU     48(DI), X4
	VMOVDQU     64(DI), Y5
	VMOVDQU     96(DI), Y6
	VINSERTI128 $1, X4, Y13, Y0
	VPSUBQ      Y3, Y0, Y0
	VPSUBQ      16(CX), Y5, Y1
	VPSUBQ      48(CX), Y6, Y2
	VMOVDQU     X4, 0(CX)
	VMOVDQU     Y5, 16(CX)
	VMOVDQU     Y6, 48(CX)
	UNSIGNED(Y0)
	UNSIGNED(Y1)
	UNSIGNED(Y2)

	LENGTHS(Y0, shifts<>+0(SB), Y4)
	LENGTHS(Y1, shifts<>+32(SB), Y5)
	LENGTHS(Y2, shifts<>+64(SB), Y6)
	VPOR         Y5, Y4, Y4
	VPOR         Y6, Y4, Y4
	VEXTRACTI128 $1, Y4, X5
	VPOR         X5, X4, X4
	VPSRLDQ      $8, X4, X5
	VPOR         X5, X4, X4
	VMOVQ        X4, R14

	PACKHEAD

	MOVQ         R14, DX
	ENDS
	XORL         BX, BX
	WRITE(X0)
	VEXTRACTI128 $1, Y0, X0
	WRITE(X0)
	WRITE(X1)
	VEXTRACTI128 $1, Y1, X1
	WRITE(X1)
	WRITE(X2)
	VEXTRACTI128 $1, Y2, X2
	WRITE(X2)

	LEAQ const_packedHeadBytes(SI)(BX*1), SI
	ADDQ $const_Size, DI
	JMP  next

end:
	PACKEND
	RET

// func unpackAVX2(h *history, rs []Record, in []byte) (done, used int, odd uint64)
TEXT ·unpackAVX2(SB), NOSPLIT, $0-80
	UNPACKBEGIN
	LEAQ     ·toWords(SB), R8
	VPCMPEQB Y10, Y10, Y10
	VPSRLQ   $63, Y10, Y10

next:
	MORE
	UNPACKCHECK

	MOVQ        (SI), DX
	SHRQ        $8, DX
	ENDS
	XORL        BX, BX
	READ(0, X0)
	READ(1, X3)
	VINSERTI128 $1, X3, Y0, Y0
	READ(2, X1)
	READ(3, X3)
	VINSERTI128 $1, X3, Y1, Y1
	READ(4, X2)
	READ(5, X3)
	VINSERTI128 $1, X3, Y2, Y2
	SIGNED(Y0)
	SIGNED(Y1)
	SIGNED(Y2)

	UNPACKFIRST
	BODY
	VPADDQ       X0, X13, X13
	VEXTRACTI128 $1, Y0, X0
	VPADDQ       0(CX), X0, X0
	VPADDQ       16(CX), Y1, Y1
	VPADDQ       48(CX), Y2, Y2
	VMOVDQU      X0, 0(CX)
	VMOVDQU      Y1, 16(CX)
	VMOVDQU      Y2, 48(CX)
	VMOVDQU      X13, 16(DI)
	VMOVDQU      X14, 32(DI)
	VMOVDQU      X0, 48(DI)
	VMOVDQU      Y1, 64(DI)
	VMOVDQU      Y2, 96(DI)

	LEAQ const_packedHeadBytes(SI)(BX*1), SI
	ADDQ $const_Size, DI
	JMP  next

end:
	UNPACKEND
	RET

// COMPRESS turns the differences in v into their packed bytes, and sets count to the number of these. It sets lengths to
// a byte for each difference. t and u are scratch vectors as wide as v, and x is the low part of t.
#define COMPRESS(v, t, u, x, ones, seventyOne, count, lengths) \
	VPSRAQ        $63, v, t        \
	VPADDQ        v, v, v          \
	VPXORQ        t, v, v          \
	VPLZCNTQ      v, t             \
	VPSRLVQ       t, ones, u       \
	VPTESTMB      u, u, K1         \
	VPCOMPRESSB.Z v, K1, v         \
	KMOVQ         K1, count        \
	POPCNTQ       count, count     \
	VPSUBQ        t, seventyOne, t \
	VPSRLQ        $3, t, t         \
	VPMOVQB       t, x             \
	VMOVQ         x, lengths

// func packAVX512(h *history, rs []Record, out []byte) (done, used int, odd uint64)
TEXT ·packAVX512(SB), NOSPLIT, $0-80
	PACKBEGIN
	VPTERNLOGQ   $0xff, Z16, Z16, Z16 // all ones
	MOVQ         $(64+7), AX          // a length is (64 + 7 − leading zeros) / 8
	VPBROADCASTQ AX, Z17
	MOVQ         $0x0f0f0f0f0f0f0f0f, R12

next:
	MORE
	PACKCHECK

	MOVBLZX     1(DI), CX
	BODY
	VINSERTI128 $1, 0(CX), Y13, Y3
	VMOVDQU     16(DI), X13
	VMOVDQU     48(DI), X4
	VMOVDQU64   64(DI), Z5
	VINSERTI128 $1, X4, Y13, Y0
	VPSUBQ      Y3, Y0, Y0
	VPSUBQ      16(CX), Z5, Z1
	VMOVDQU     X4, 0(CX)
	VMOVDQU64   Z5, 16(CX)

	COMPRESS(Y0, Y3, Y4, X3, Y16, Y17, CX, R14)
	COMPRESS(Z1, Z5, Z6, X5, Z16, Z17, DX, AX)
	PEXTQ R12, R14, R14
	PEXTQ R12, AX, AX
	SHLQ  $16, AX
	ORQ   AX, R14
	PACKHEAD

	VMOVDQU   Y0, const_packedHeadBytes(SI)
	VMOVDQU64 Z1, const_packedHeadBytes(SI)(CX*1)
	ADDQ      CX, DX
	LEAQ      const_packedHeadBytes(SI)(DX*1), SI
	ADDQ      $const_Size, DI
	JMP       next

end:
	PACKEND
	RET

// EXPAND turns the packed bytes in v into differences. head has the head in each word. Each byte of places has the bit
// position of its word's length, and each byte of index its own position in the word.
#define EXPAND(v, t, head, places, index, nibble, one, zero) \
	VPMULTISHIFTQB head, places, t \
	VPANDQ         nibble, t, t    \
	VPCMPGTB       index, t, K1    \
	VPEXPANDB.Z    v, K1, v        \
	VPANDQ         one, v, t       \
	VPSRLQ         $1, v, v        \
	VPSUBQ         t, zero, t      \
	VPXORQ         t, v, v

// func unpackAVX512(h *history, rs []Record, in []byte) (done, used int, odd uint64)
TEXT ·unpackAVX512(SB), NOSPLIT, $0-80
	UNPACKBEGIN
	MOVQ         $0x0101010101010101, R13 // so that ENDS leaves the last end in the top byte
	VPXORQ       Z16, Z16, Z16
	MOVQ         $0x0706050403020100, AX
	VPBROADCASTQ AX, Z17
	MOVQ         $0x0f, AX
	VPBROADCASTB AX, Z18
	MOVQ         $1, AX
	VPBROADCASTQ AX, Z19
	VMOVDQU64    shifts<>+0(SB), Y20
	VMOVDQU64    shifts<>+32(SB), Z21
	MOVQ         $0x0808080808080808, AX
	VMOVQ        AX, X3
	VPSLLDQ      $8, X3, X3
	VSHUFI64X2   $0, Z3, Z3, Z3
	VPSHUFB      Y3, Y20, Y20 // a word's low byte into all of its bytes
	VPSHUFB      Z3, Z21, Z21

next:
	MORE
	UNPACKCHECK

	// The next record waits for DX, so every step counts.
	MOVQ         1(SI), DX
	ENDS
	MOVBLZX      DH, AX // where the first four differences end
	SHRQ         $56, DX
	VPBROADCASTQ 1(SI), Z4
	VMOVDQU      const_packedHeadBytes(SI), Y0
	VMOVDQU64    const_packedHeadBytes(SI)(AX*1), Z1
	EXPAND(Y0, Y3, Y4, Y20, Y17, Y18, Y19, Y16)
	EXPAND(Z1, Z5, Z4, Z21, Z17, Z18, Z19, Z16)

	UNPACKFIRST
	BODY
	VPADDQ       X0, X13, X13
	VEXTRACTI128 $1, Y0, X0
	VPADDQ       0(CX), X0, X0
	VPADDQ       16(CX), Z1, Z1
	VMOVDQU      X0, 0(CX)
	VMOVDQU64    Z1, 16(CX)
	VMOVDQU      X13, 16(DI)
	VMOVDQU      X14, 32(DI)
	VMOVDQU      X0, 48(DI)
	VMOVDQU64    Z1, 64(DI)

	ADDQ $const_packedHeadBytes, SI
	ADDQ DX, SI
	ADDQ $const_Size, DI
	JMP  next

end:
	UNPACKEND
	RET
