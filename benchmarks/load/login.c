/* A login with SCRAM-SHA-512 (RFC 5802), in version 1 of SaslHandshake and SaslAuthenticate. It needs OpenSSL.
 * The broker's own proof is not checked, because TLS has identified the broker. */

#include "load.h"

#ifdef WITH_TLS
#include <openssl/hmac.h>
#include <openssl/sha.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>

enum { SASL_HANDSHAKE = 17, SASL_AUTHENTICATE = 36, REQUEST_HEAD_BYTES = 14, RESPONSE_ERROR = 8 };
enum { FIELD_BYTES = 256, TEXT_BYTES = 1024, FRAME_BYTES = 4096, KEY_BYTES = SHA512_DIGEST_LENGTH };

static void wait_for(const Link *link, short events)
{
    if (poll(&(struct pollfd){.fd = link->socket, .events = events}, 1, SILENCE_MS_MAX) != 1)
        fail("the broker has been silent for %d ms during a login", SILENCE_MS_MAX);
}

/* Send `text` as the only field of a request, and leave the response in `frame`. Return the response's size. */
static size_t ask(Link *link, uint8_t api_key, const char *text, uint8_t frame[FRAME_BYTES])
{
    size_t length = strlen(text), start = REQUEST_HEAD_BYTES + (api_key == SASL_HANDSHAKE ? 2 : 4);
    memset(frame, 0, start);
    put32(frame, (uint32_t)(start + length - 4));
    put32(frame + 4, (uint32_t)api_key << 16 | 1);
    put32(frame + start - 4, (uint32_t)length); /* a length of two bytes shares its zeros with the empty client id */
    memcpy(frame + start, text, length);
    for (size_t sent = 0; sent < start + length || !link_flush(link); wait_for(link, POLLOUT))
        if (sent < start + length)
            sent += link_send(link, frame + sent, start + length - sent);

    size_t size = 0;
    while (size < RESPONSE_ERROR + 2 || size < (size_t)get32(frame) + 4) {
        size_t more = link_receive(link, frame + size, FRAME_BYTES - size);
        if (!more)
            wait_for(link, POLLIN);
        size += more;
    }
    if (get16(frame + RESPONSE_ERROR))
        fail("the login failed with error code %d", get16(frame + RESPONSE_ERROR));
    return size;
}

static void ask_for_challenge(Link *link, const char *text, char challenge[TEXT_BYTES])
{
    uint8_t frame[FRAME_BYTES];
    size_t size = ask(link, SASL_AUTHENTICATE, text, frame);
    int16_t message_bytes = get16(frame + RESPONSE_ERROR + 2);
    size_t start = RESPONSE_ERROR + 8 + (message_bytes > 0 ? (size_t)message_bytes : 0);
    if (start > size || (size_t)get32(frame + start - 4) > size - start)
        fail("the response to a login is malformed");
    snprintf(challenge, TEXT_BYTES, "%.*s", get32(frame + start - 4), frame + start);
}

static void sign(const uint8_t key[KEY_BYTES], const char *text, uint8_t signature[KEY_BYTES])
{
    HMAC(EVP_sha512(), key, KEY_BYTES, (const uint8_t *)text, strlen(text), signature, NULL);
}

static void derive_client_key(const char *password, const char *salt_text, int iterations, uint8_t key[KEY_BYTES])
{
    uint8_t salt[FIELD_BYTES], salted[KEY_BYTES];
    int salt_bytes = EVP_DecodeBlock(salt, (const uint8_t *)salt_text, (int)strlen(salt_text));
    salt_bytes -= (int)strlen(salt_text + strcspn(salt_text, "=")); /* OpenSSL counts the padding */
    if (salt_bytes < 0 ||
        !PKCS5_PBKDF2_HMAC(password, -1, salt, salt_bytes, iterations, EVP_sha512(), KEY_BYTES, salted))
        fail("the broker's salt or iteration count is invalid");
    sign(salted, "Client Key", key);
}

void log_in(Link *link, const char *user, const char *password)
{
    char first[FIELD_BYTES], challenge[TEXT_BYTES], nonce[FIELD_BYTES], salt[FIELD_BYTES], text[2 * TEXT_BYTES];
    uint8_t frame[FRAME_BYTES], client_key[KEY_BYTES], stored_key[KEY_BYTES], proof[KEY_BYTES];
    int iterations;

    ask(link, SASL_HANDSHAKE, "SCRAM-SHA-512", frame);
    snprintf(first, sizeof first, "n,,n=%s,r=load%d", user, link->socket);
    ask_for_challenge(link, first, challenge);
    if (sscanf(challenge, "r=%255[^,],s=%255[^,],i=%d", nonce, salt, &iterations) != 3)
        fail("unexpected challenge: %s", challenge);

    derive_client_key(password, salt, iterations, client_key);
    snprintf(text, sizeof text, "%s,%s,c=biws,r=%s", first + strlen("n,,"), challenge, nonce);
    sign(SHA512(client_key, KEY_BYTES, stored_key), text, proof);
    for (int at = 0; at < KEY_BYTES; at++)
        proof[at] ^= client_key[at];
    int length = snprintf(text, sizeof text, "c=biws,r=%s,p=", nonce);
    EVP_EncodeBlock((uint8_t *)text + length, proof, KEY_BYTES);
    ask(link, SASL_AUTHENTICATE, text, frame);
}
#else
void log_in(Link *link, const char *user, const char *password)
{
    (void)link;
    (void)password;
    fail("%s cannot log in: this build has no TLS", user);
}
#endif
