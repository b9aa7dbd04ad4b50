"""Performs one TLS handshake. Prints the issuer of the peer's certificate, or fails with the connection error."""

import argparse
import socket
import ssl


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("host")
    parser.add_argument("port", type=int)
    parser.add_argument("--truststore", required=True, help="PEM: whose certificates are trusted")
    parser.add_argument("--keystore", help="PEM: the own key and certificate")
    asked = parser.parse_args()
    context = ssl.create_default_context(cafile=asked.truststore)
    # In this TLS version the peer verifies the client certificate before the handshake ends; in TLS 1.3 it does so later.
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    if asked.keystore:
        context.load_cert_chain(asked.keystore)
    with socket.create_connection((asked.host, asked.port), timeout=5) as plain:
        with context.wrap_socket(plain, server_hostname=asked.host) as protected:
            print(dict(pair for name in protected.getpeercert()["issuer"] for pair in name)["commonName"])


main()
