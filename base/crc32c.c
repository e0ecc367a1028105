#include "base/crc32c.h"

#include <stdbool.h>
#include <string.h>
#include <sys/auxv.h>

/* One nibble at a time needs no table to build and no lock to guard it; it only serves machines
 * without the instruction. */
static uint32_t update_portable(uint32_t crc, const uint8_t *p, size_t len)
{
    static const uint32_t nibble[16] = {
        0x00000000, 0x105ec76f, 0x20bd8ede, 0x30e349b1, 0x417b1dbc, 0x5125dad3, 0x61c69362, 0x7198540d,
        0x82f63b78, 0x92a8fc17, 0xa24bb5a6, 0xb21572c9, 0xc38d26c4, 0xd3d3e1ab, 0xe330a81a, 0xf36e6f75,
    };

    for (; len > 0; len--, p++) {
        crc ^= *p;
        crc = (crc >> 4) ^ nibble[crc & 15];
        crc = (crc >> 4) ^ nibble[crc & 15];
    }
    return crc;
}

#if defined(__x86_64__)
#include <wmmintrin.h>

static bool has_instructions(void)
{
    return __builtin_cpu_supports("sse4.2");
}

enum { LANE_BYTES = 256 };

/* The state after that many more zero bytes: a product with x^(8 * bytes - 33) modulo the polynomial. */
__attribute__((target("sse4.2,pclmul"))) static uint64_t shift(uint64_t crc, uint32_t power)
{
    const __m128i product = _mm_clmulepi64_si128(_mm_cvtsi64_si128((long long)crc), _mm_cvtsi32_si128((int)power), 0);

    return __builtin_ia32_crc32di(0, (uint64_t)_mm_cvtsi128_si64(product));
}

static uint64_t word_at(const uint8_t *p)
{
    uint64_t word;

    memcpy(&word, p, sizeof word);
    return word;
}

/* The instruction takes three cycles, and one can start in each. So three lanes are three times as fast as one. */
__attribute__((target("sse4.2,pclmul"))) static uint64_t update_three_lanes(uint64_t crc, const uint8_t *p)
{
    uint64_t second = 0, third = 0;

    for (const uint8_t *const end = p + LANE_BYTES; p < end; p += 8) {
        crc = __builtin_ia32_crc32di(crc, word_at(p));
        second = __builtin_ia32_crc32di(second, word_at(p + LANE_BYTES));
        third = __builtin_ia32_crc32di(third, word_at(p + 2 * LANE_BYTES));
    }
    return shift(crc, 0xdd7e3b0c) ^ shift(second, 0xb9e02b86) ^ third;
}

__attribute__((target("sse4.2"))) static uint32_t update_hardware(uint32_t crc, const uint8_t *p, size_t len)
{
    uint64_t wide = crc;

    for (; len >= 3 * LANE_BYTES && __builtin_cpu_supports("pclmul"); len -= 3 * LANE_BYTES, p += 3 * LANE_BYTES)
        wide = update_three_lanes(wide, p);
    for (; len >= 8; len -= 8, p += 8)
        wide = __builtin_ia32_crc32di(wide, word_at(p));
    crc = (uint32_t)wide;
    for (; len > 0; len--, p++)
        crc = __builtin_ia32_crc32qi(crc, *p);
    return crc;
}
#elif defined(__aarch64__)
static bool has_instructions(void)
{
    return (getauxval(AT_HWCAP) & HWCAP_CRC32) != 0;
}

/* In assembly, because gcc and clang disagree on how one function enables the extension. */
static uint32_t update_hardware(uint32_t crc, const uint8_t *p, size_t len)
{
    uint64_t word;

    for (; len >= 8; len -= 8, p += 8) {
        memcpy(&word, p, 8);
        __asm__ volatile(".arch_extension crc\ncrc32cx %w0, %w0, %x1" : "+r"(crc) : "r"(word));
    }
    for (; len > 0; len--, p++)
        __asm__ volatile(".arch_extension crc\ncrc32cb %w0, %w0, %w1" : "+r"(crc) : "r"((uint32_t)*p));
    return crc;
}
#else
/* 32-bit ARM programs have the instructions on an ARMv8 processor, such as a Raspberry Pi 3's. */
static bool has_instructions(void)
{
    enum { ARM_HWCAP2_CRC32 = 1 << 4 };

    return (getauxval(AT_HWCAP2) & ARM_HWCAP2_CRC32) != 0;
}

__attribute__((target("arch=armv8-a+crc+simd"))) static uint32_t update_hardware(uint32_t crc, const uint8_t *p,
                                                                                 size_t len)
{
    uint32_t word;

    for (; len >= 4; len -= 4, p += 4) {
        memcpy(&word, p, 4);
        crc = __builtin_arm_crc32cw(crc, word);
    }
    for (; len > 0; len--, p++)
        crc = __builtin_arm_crc32cb(crc, *p);
    return crc;
}
#endif

uint32_t crc32c_update(uint32_t crc, const void *data, size_t len)
{
    return ~(has_instructions() ? update_hardware(~crc, data, len) : update_portable(~crc, data, len));
}

/* The product of two polynomials modulo CRC-32C's. The top bit is x^0. */
static uint32_t multiply(uint32_t a, uint32_t b)
{
    uint32_t product = 0;

    for (; a != 0; a <<= 1) {
        product ^= b & -(a >> 31);
        b = b >> 1 ^ (0x82f63b78 & -(b & 1));
    }
    return product;
}

uint32_t crc32c_combine(uint32_t a, uint32_t b, uint64_t b_len)
{
    for (uint32_t power = 1U << (31 - 8); b_len > 0; b_len >>= 1, power = multiply(power, power))
        if ((b_len & 1) != 0)
            a = multiply(power, a);
    return a ^ b;
}
