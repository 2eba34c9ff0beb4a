#pragma once
#include <gnutls/crypto.h>
#include <gnutls/x509.h>
#include <string.h>
#include <time.h>

// These functions return 0 or a negative GnuTLS error code.

// Writes a new P-256 key and its self-signed server certificate as PEM into a zeroed buffer.
static inline int huddle_tls_generate(const char *host, unsigned days, char *pem, size_t capacity) {
    gnutls_x509_privkey_t key = NULL;
    gnutls_x509_crt_t crt = NULL;
    unsigned char serial[16] = {1};
    size_t used = capacity, rest = 0;
    time_t now = time(NULL), day = 86400;
    int code;
    (void)((code = gnutls_x509_privkey_init(&key)) || (code = gnutls_x509_crt_init(&crt)) ||
           (code = gnutls_x509_privkey_generate(key, GNUTLS_PK_ECDSA, GNUTLS_CURVE_TO_BITS(GNUTLS_ECC_CURVE_SECP256R1), 0)) ||
           (code = gnutls_rnd(GNUTLS_RND_NONCE, serial + 1, sizeof serial - 1)) ||
           (code = gnutls_x509_crt_set_version(crt, 3)) ||
           (code = gnutls_x509_crt_set_serial(crt, serial, sizeof serial)) ||
           (code = gnutls_x509_crt_set_key(crt, key)) ||
           (code = gnutls_x509_crt_set_dn_by_oid(crt, GNUTLS_OID_X520_COMMON_NAME, 0, "Huddle", 6)) ||
           (code = gnutls_x509_crt_set_subject_alt_name(crt, GNUTLS_SAN_DNSNAME, host, strlen(host), 0)) ||
           (code = gnutls_x509_crt_set_key_purpose_oid(crt, GNUTLS_KP_TLS_WWW_SERVER, 0)) ||
           (code = gnutls_x509_crt_set_activation_time(crt, now - day)) ||
           (code = gnutls_x509_crt_set_expiration_time(crt, now + days * day)) ||
           (code = gnutls_x509_crt_sign2(crt, crt, key, GNUTLS_DIG_SHA256, 0)) ||
           (code = gnutls_x509_privkey_export(key, GNUTLS_X509_FMT_PEM, pem, &used)) ||
           (rest = capacity - used, code = gnutls_x509_crt_export(crt, GNUTLS_X509_FMT_PEM, pem + used, &rest)));
    gnutls_x509_crt_deinit(crt);
    gnutls_x509_privkey_deinit(key);
    return code;
}

// Checks that the key belongs to the chain, and writes the 32-byte SHA-256 of its first certificate.
static inline int huddle_tls_inspect(const char *chain, const char *key, unsigned char *fingerprint) {
    gnutls_datum_t chain_pem = {(unsigned char *)chain, strlen(chain)}, key_pem = {(unsigned char *)key, strlen(key)}, der;
    gnutls_certificate_credentials_t credentials = NULL;
    int code;
    (void)((code = gnutls_certificate_allocate_credentials(&credentials)) ||
           (code = gnutls_certificate_set_x509_key_mem(credentials, &chain_pem, &key_pem, GNUTLS_X509_FMT_PEM)) ||
           (code = gnutls_certificate_get_crt_raw(credentials, 0, 0, &der)) ||
           (code = gnutls_hash_fast(GNUTLS_DIG_SHA256, der.data, der.size, fingerprint)));
    if (credentials) gnutls_certificate_free_credentials(credentials);
    return code;
}
