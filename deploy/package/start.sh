#!/bin/sh
# Starts the program of this name with the libraries that came with it, whatever this system has. Their loader is run
# under the program's name, so that ps and pidof show it.
self=$(readlink -f "$0")
name=${self##*/}
root=${self%/bin/*}
# The bundled libcurl knows only where Debian keeps its CA certificates.
if [ "$name" = skein-admin ] && [ -z "${SSL_CERT_FILE:-}" ]; then
  for SSL_CERT_FILE in /etc/ssl/certs/ca-certificates.crt /etc/pki/tls/certs/ca-bundle.crt /etc/ssl/ca-bundle.pem \
    /etc/ssl/cert.pem "$root/lib/ca-certificates.crt"; do
    [ -r "$SSL_CERT_FILE" ] && break
  done
  export SSL_CERT_FILE
fi
exec "$root/lib/as/$name" --library-path "$root/lib" --argv0 "$0" "$root/libexec/$name" "$@"
