#pragma once
#include <sodium.h>
#include <stdbool.h>

// AEGIS-256 is new in libsodium 1.0.19. Weak references let one executable link against 1.0.18
// and use the cipher when it is started with a later version.
__attribute__((weak)) int crypto_aead_aegis256_encrypt(
    unsigned char *, unsigned long long *, const unsigned char *, unsigned long long,
    const unsigned char *, unsigned long long, const unsigned char *, const unsigned char *,
    const unsigned char *);
__attribute__((weak)) int crypto_aead_aegis256_decrypt(
    unsigned char *, unsigned long long *, unsigned char *, const unsigned char *,
    unsigned long long, const unsigned char *, unsigned long long, const unsigned char *,
    const unsigned char *);

/// Whether the library that `sodium_init` initializes has AEGIS-256.
///
/// If a process has loaded two versions and the older comes first, the newer is not initialized
/// and would compute AES in software. Version 26 of the interface is libsodium 1.0.19.
static inline bool huddle_sodium_has_aegis256(void) {
    return sodium_library_version_major() >= 26 && crypto_aead_aegis256_encrypt != NULL
        && crypto_aead_aegis256_decrypt != NULL;
}
