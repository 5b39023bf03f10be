/* A connection to a broker on this machine. TLS needs OpenSSL, and is compiled only if WITH_TLS is defined. */

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>

#include "load.h"

#ifdef WITH_TLS
#include <openssl/err.h>
#include <openssl/ssl.h>

/* Without buffers, OpenSSL makes one system call to send a record of 16 KiB and two to receive one. */
enum { TLS_BUFFER_BYTES = 256 << 10 };

static SSL *shake_hands(int socket, const char *authority)
{
    static SSL_CTX *context;
    if (!context) {
        context = SSL_CTX_new(TLS_client_method());
        if (!context || !SSL_CTX_load_verify_locations(context, authority, NULL))
            fail("cannot load %s", authority);
        SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
        SSL_CTX_set_read_ahead(context, 1);
        SSL_CTX_set_default_read_buffer_len(context, TLS_BUFFER_BYTES);
    }
    SSL *tls = SSL_new(context);
    BIO *buffer = BIO_new(BIO_f_buffer());
    BIO_set_write_buffer_size(buffer, TLS_BUFFER_BYTES);
    SSL_set_bio(tls, BIO_new_socket(socket, BIO_NOCLOSE), BIO_push(buffer, BIO_new_socket(socket, BIO_NOCLOSE)));
    if (SSL_connect(tls) != 1)
        fail("the TLS handshake failed: %s", ERR_error_string(ERR_get_error(), NULL));
    return tls;
}

static size_t moved_by_tls(SSL *tls, int result)
{
    if (result > 0)
        return (size_t)result;
    int error = SSL_get_error(tls, result);
    if (error != SSL_ERROR_WANT_READ && error != SSL_ERROR_WANT_WRITE)
        fail("the TLS connection ended with error %d: %s", error, ERR_error_string(ERR_get_error(), NULL));
    return 0;
}
#endif

static size_t moved(ssize_t result)
{
    if (result > 0)
        return (size_t)result;
    if (result == 0 || errno != EAGAIN)
        fail("the connection ended: %s", result ? strerror(errno) : "the broker closed it");
    return 0;
}

Link link_open(int port, const char *authority)
{
    Link link = {.socket = socket(AF_INET, SOCK_STREAM, 0)};
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons((uint16_t)port)};
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    if (connect(link.socket, (struct sockaddr *)&address, sizeof address))
        fail("cannot connect to port %d: %s", port, strerror(errno));
    setsockopt(link.socket, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
#ifdef WITH_TLS
    if (authority)
        link.tls = shake_hands(link.socket, authority);
#else
    if (authority)
        fail("this build has no TLS");
#endif
    fcntl(link.socket, F_SETFL, O_NONBLOCK);
    return link;
}

size_t link_send(Link *link, const uint8_t *bytes, size_t size)
{
#ifdef WITH_TLS
    if (link->tls)
        return moved_by_tls(link->tls, SSL_write(link->tls, bytes, (int)size));
#endif
    return moved(send(link->socket, bytes, size, 0));
}

size_t link_receive(Link *link, uint8_t *bytes, size_t room)
{
#ifdef WITH_TLS
    if (link->tls)
        return moved_by_tls(link->tls, SSL_read(link->tls, bytes, (int)room));
#endif
    return moved(recv(link->socket, bytes, room, 0));
}

bool link_flush(Link *link)
{
#ifdef WITH_TLS
    if (link->tls && BIO_flush(SSL_get_wbio(link->tls)) <= 0) {
        if (!BIO_should_retry(SSL_get_wbio(link->tls)))
            fail("the TLS connection ended: %s", strerror(errno));
        return false;
    }
#endif
    (void)link;
    return true;
}
