/*
 * The functions of OpenSSL 3 that _tls_channel.h calls. Plain C.
 *
 * They are looked up at run time in the library that Python's ssl module has loaded, so the build needs no OpenSSL.
 * The types and constants are part of its binary interface, which does not change within a major version.
 */

#ifndef RAFTKAFKA_OPENSSL_H
#define RAFTKAFKA_OPENSSL_H

#include <dlfcn.h>
#include <string.h>

typedef struct Ssl Ssl;
typedef struct Bio Bio;
typedef struct BioMethod BioMethod;
typedef void OnNew(void *created, void *value, void *values, int index, long number, void *argument);

enum { EX_INDEX_OF_SSL = 0, ERROR_WANT_READ = 2, ERROR_ZERO_RETURN = 6 };
enum { BIO_SOURCE_AND_SINK = 0x400, BIO_FLUSH = 11, BIO_RETRY_READ = 0x09 };

#define OPENSSL_FUNCTIONS(F)                                                      \
    F(const char *, OpenSSL_version, (int))                                       \
    F(int, CRYPTO_get_ex_new_index, (int, long, void *, OnNew *, void *, void *)) \
    F(void, ERR_clear_error, (void))                                              \
    F(unsigned long, ERR_peek_last_error, (void))                                 \
    F(const char *, ERR_reason_error_string, (unsigned long))                     \
    F(int, BIO_get_new_index, (void))                                             \
    F(BioMethod *, BIO_meth_new, (int, const char *))                             \
    F(int, BIO_meth_set_read, (BioMethod *, int (*)(Bio *, char *, int)))         \
    F(int, BIO_meth_set_write, (BioMethod *, int (*)(Bio *, const char *, int)))  \
    F(int, BIO_meth_set_ctrl, (BioMethod *, long (*)(Bio *, int, long, void *)))  \
    F(Bio *, BIO_new, (const BioMethod *))                                        \
    F(void, BIO_set_init, (Bio *, int))                                           \
    F(void, BIO_set_data, (Bio *, void *))                                        \
    F(void *, BIO_get_data, (Bio *))                                              \
    F(void, BIO_set_flags, (Bio *, int))                                          \
    F(void, BIO_clear_flags, (Bio *, int))                                        \
    F(int, SSL_up_ref, (Ssl *))                                                   \
    F(void, SSL_free, (Ssl *))                                                    \
    F(void, SSL_set_bio, (Ssl *, Bio *, Bio *))                                   \
    F(void, SSL_set_read_ahead, (Ssl *, int))                                     \
    F(int, SSL_has_pending, (const Ssl *))                                        \
    F(int, SSL_read_ex, (Ssl *, void *, size_t, size_t *))                        \
    F(int, SSL_write_ex, (Ssl *, const void *, size_t, size_t *))                 \
    F(int, SSL_shutdown, (Ssl *))                                                 \
    F(int, SSL_get_error, (const Ssl *, int))

#define OPENSSL_DECLARE(result, name, parameters) result(*name) parameters;
static struct {
    OPENSSL_FUNCTIONS(OPENSSL_DECLARE)
} openssl;

/* `path` is that of the loaded module `_ssl`, or NULL if it is built in. `version` is `ssl.OPENSSL_VERSION`. */
static int openssl_find(const char *path, const char *version)
{
    /* A lookup in the module also searches the libraries that it is linked with. */
    void *library = dlopen(path, RTLD_LAZY | RTLD_NOLOAD);

    if (library == NULL || strncmp(version, "OpenSSL 3.", strlen("OpenSSL 3.")) != 0)
        return 0;
#define OPENSSL_FIND(result, name, parameters)                                \
    if ((openssl.name = (result(*) parameters)dlsym(library, #name)) == NULL) \
        return 0;
    OPENSSL_FUNCTIONS(OPENSSL_FIND)
    return strcmp(openssl.OpenSSL_version(0), version) == 0;
}

#endif
